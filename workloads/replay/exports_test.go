// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseExports(t *testing.T) {
	const block = "#group,false,false,true,false\n#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339\n" +
		"#default,_result,,,\n,result,table,_start,_time"
	for name, text := range map[string]string{
		"ThingSpeak":     "created_at,entry_id,field1\n2025-03-30 01:59:00 CET,1,7\n2025-03-30 03:01:00 CEST,2,7\n",
		"Home Assistant": "entity_id,state,last_changed\ns.a,on,2025-03-01T14:05:00.000Z\ns.a,on,2025-03-01T14:07:00.000Z\n",
		"InfluxDB":       block + "\n,,0,x,2025-03-01T14:05:00Z\n\n" + block + ",tag\n,,1,x,2025-03-01T14:07:00Z,a\n",
		"Grafana":        "sep=,\n\"Time\",\"queue size\"\n2025-03-01 14:05:00,3\n2025-03-01 14:07:00,4\n",
		"Kibana":         "@timestamp,site\n\"Feb 28, 2025 @ 23:59:00.000\",a\n\"Mar 1, 2025 @ 00:01:00.000\",a\n",
		"US spreadsheet": "Date,Value\n3/12/2025 11:59 PM,1\n3/13/2025 12:01\u202fAM,1\n",
		"UK spreadsheet": "Time,Date\n23:59,31/03/2025\n0:01,01/04/2025\n",
		"dots":           "Date;Time\n01.03.2025;23:59:00,5\n02.03.2025;00:01:00,5\n",
		"stated order":   "Date (DMY),Time\n01/03/25,23:59\n02/03/25,00:01\n",
		"one day":        "time\n03/01/2025 14:05\n03/01/2025 14:07\n",
		"one zone":       "2025-03-01 14:05 IST\n2025-03-01 14:07 IST\n",
		"seasons":        "2025-11-02 01:59 CDT\n2025-11-02 01:01 CST\n",
		"offsets":        "2025-03-01 14:05:00 +0200 EET\n2025-03-01 17:37 GMT+5:30\n",
		"JavaScript":     "Sat Mar 01 2025 14:05:00 GMT+0100 (Central European Time)\nSat Mar 01 2025 13:07:00 GMT\n",
		"redundant date": "date,timestamp\nMonday,1740837900\nMonday,1740838020\n",
	} {
		x, err := Parse("a.csv", []byte(text))
		require.NoError(t, err, name)
		require.Len(t, x.Events, 2, name)
		require.Equal(t, []time.Duration{0, 2 * time.Minute}, []time.Duration{x.Events[0].At, x.Events[1].At}, name)
		require.Less(t, x.Events[0].Line, x.Events[1].Line, name)
		require.Equal(t, name == "Grafana", len(x.Notes) > 0, name)
	}
}

func TestParseRefusesAmbiguousExports(t *testing.T) {
	for text, want := range map[string]string{
		"date,time\n01/03/2025,9:00\n02/03/2025,9:00\n": "name the column date_dmy or date_mdy",
		"time\n25-03-13 9:00\n25-03-14 9:00\n":          "timestamp_ymd or timestamp_dmy",
		"time\n13/03/2025 9:00\n03/14/2025 9:00\n":      "a.csv:3: time (column 1) is \"03/14/2025 9:00\"; a valid date",
		"2025-03-01 9:00 UTC\n2025-03-01 9:00 CST\n":    "a.csv:2: the time zone CST is ambiguous",
		"time\n23:59\n00:01\n":                          "neither a date and time",
		"date,hour\n2025-03-01,9\n":                     "neither a date and time",
		"date,time\n45717,9:00\n":                       `date (column 1) is "45717"`,
		"time,clinet\n1740837900,1\n":                   `did you mean "client"?`,
	} {
		_, err := Parse("a.csv", []byte(text))
		require.ErrorContains(t, err, want, "%q", text)
	}
}

func TestParseClientNames(t *testing.T) {
	for text, want := range map[string][]int{
		"t_ms,client\n0,pump\n1,7\n2,\n3,pump\n":              {1, 0, Left, 1},
		"t_ms,client\n0,192.168.100.102\n1,192.168.100.101\n": {1, 0},
		"t_ms,client\n0,350000000000001\n":                    {0},
		"t_s,Client ID\n0,5001\n1,5007\n":                     {0, 1},
		"t_ms,client,client_id\n0,5,a\n":                      {5},
		"t_ms,device,site\n0,a,b\n":                           {Left},
	} {
		x, err := Parse("a.csv", []byte(text))
		require.NoError(t, err, text)
		var got []int
		for _, e := range x.Events {
			got = append(got, e.Client)
		}
		require.Equal(t, want, got, text)
	}
}

func TestCompressDoesNotOverflow(t *testing.T) {
	x := Trace{Events: []Event{{At: 5}, {At: MaxTime}}}
	x.Compress(2500)
	require.Equal(t, []Event{{At: 2}, {At: MaxTime / 5 * 2}}, x.Events)
}
