// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	x, err := Parse("a.csv", []byte("class,t_ms,client\nput,0,\n\nget,1.000001,7\n\"get\",2,0\n"))
	require.NoError(t, err)
	require.Equal(t, []Event{
		{At: 0, Client: Left, Class: "put", Key: Left, Size: Left, Line: 2},
		{At: time.Millisecond + 1, Client: 7, Class: "get", Key: Left, Size: Left, Line: 4},
		{At: 2 * time.Millisecond, Client: 0, Class: "get", Key: Left, Size: Left, Line: 5},
	}, x.Events)
	require.Equal(t, 8, x.Clients())
	require.EqualError(t, x.Errorf(&x.Events[1], "no %d", 1), "a.csv:4: no 1")
	for text, want := range map[string]string{
		"t_ms\n":                    "a.csv:1: the trace has no requests",
		"t_ms\n5\n4\n":              "a.csv:3: t_ms (column 1) is 4, earlier than the previous row",
		"t_ms\n-5\n":                `a.csv:2: t_ms (column 1) is "-5"; allowed is 0 to`,
		"t_ms\n99999999999999999\n": `is "99999999999999999"; allowed`,
		"t_ms,key\n1,2\n,3\n":       "a.csv:3: t_ms (column 1) is empty; every request needs its time",
		"t_ms,client\n1,1000000\n":  "allowed is 0 to 999999",
	} {
		_, err := Parse("a.csv", []byte(text))
		require.ErrorContains(t, err, want, "%q", text)
	}
}

// Users typically have files saved by data frame libraries and spreadsheets.
func TestParseOrdinaryFiles(t *testing.T) {
	want := []Event{
		{At: 0, Client: 0, Class: "put", Key: 17, Size: Left, Line: 2},
		{At: 12500 * time.Microsecond, Client: 3, Class: "get", Key: 17, Size: Left, Line: 3},
		{At: 12500 * time.Microsecond, Client: Left, Class: "get", Key: 4, Size: Left, Line: 4},
	}
	for _, text := range []string{
		"t_ms,client,class,key,size\n0.0,0.0,put,17.0,\n12.5,3.0,get,17.0,\n12.5,,get,4.0,\n",
		"t_ms;client;class;key\n0;0;put;17\n12,5;3;get;17\n12,5;;get;4\n",
	} {
		x, err := Parse("a.csv", []byte(text))
		require.NoError(t, err)
		require.Equal(t, want, x.Events)
	}
	x, err := Parse("a.csv", []byte("t_ms\n0\n999.9999999\n1000\n2500\n"))
	require.NoError(t, err)
	require.Equal(t, []int{2, 3}, []int{x.Peak(time.Second), x.Peak(2 * time.Second)})
	require.Equal(t, 3*time.Second, x.Length())
	require.Equal(t, time.Second, x.Events[1].At, "rounded to a nanosecond")
	require.Equal(t, []int{4, 1, 2, 0}, []int{x.Between(0, time.Hour), x.Between(0, time.Second), x.Between(time.Second, 2*time.Second), x.Between(time.Hour, 0)})
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("t_ms,client,class,key,size\n0,1,get,5,\n1.5,,put,,9\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		x, err := Parse("f", data)
		if err != nil {
			return
		}
		last := time.Duration(0)
		for _, e := range x.Events {
			if e.At < last || e.Client < Left || e.Key < Left || e.Size < Left || e.Line < 1 {
				t.Fatalf("%+v", e)
			}
			last = e.At
		}
	})
}
