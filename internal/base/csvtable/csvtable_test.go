// SPDX-License-Identifier: Apache-2.0

package csvtable

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

var columns = []Column{{"t_ms", true}, {"client", true}, {"class", false}, {"key", true}}

// read returns each row of a table as "t_ms client class key", with t_ms in thousandths and "-" for an empty cell.
func read(text string) ([]string, error) {
	r, err := NewReader("t.csv", []byte(text), columns...)
	if err != nil {
		return nil, err
	}
	var rows []string
	for r.Next() {
		number := func(column, decimals int) string {
			if v, ok := r.Number(column, decimals, 1e9); ok {
				return fmt.Sprint(v)
			}
			return "-"
		}
		class := r.Text(2)
		if Blank(class) {
			class = "-"
		}
		rows = append(rows, strings.Join([]string{number(0, 3), number(1, 0), class, number(3, 0)}, " "))
	}
	return rows, r.Err()
}

const cleanTable = "t_ms,client,class,key\n0,0,put,17\n12.5,1,get,17\n1200,,get,4000\n"

// A table gives the same rows in every format in which it may be saved.
func TestCommonDialectsGiveTheSameRows(t *testing.T) {
	want := []string{"0 0 put 17", "12500 1 get 17", "1200000 - get 4000"}
	wide := func(text string, big bool) string {
		var out []byte
		for _, u := range utf16.Encode([]rune(text)) {
			if big {
				out = append(out, byte(u>>8), byte(u))
			} else {
				out = append(out, byte(u), byte(u>>8))
			}
		}
		return string(out)
	}
	comma := "t_ms;client;class;key\n0;0;put;17\n12,5;1;get;17\n1200;;get;4000\n"
	for name, text := range map[string]string{
		"clean":                       cleanTable,
		"data frame":                  "t_ms,client,class,key\n0.0,0.0,put,17.0\n12.5,1.0,get,17.0\n1200.0,,get,4000.0\n",
		"data frame with its index":   ",t_ms,client,class,key\n0,0.0,0.0,put,17\n1,12.5,1.0,get,17\n7,1200.0,NaN,get,4000\n",
		"index that was saved twice":  "Unnamed: 0,t_ms,client,class,key\n0,0,0,put,17\n1,12.5,1,get,17\n2,1200,,get,4000\n",
		"noise of floating point":     "t_ms,client,class,key\n0,0,put,17\n12.500000000000002,1,get,17\n1.2e+03,,get,4e3\n",
		"byte order mark":             "\ufeff" + cleanTable,
		"UTF-16":                      wide("\ufeff"+cleanTable, false),
		"UTF-16 big-endian":           wide("\ufeff"+cleanTable, true),
		"UTF-16 without a mark":       wide(cleanTable, false),
		"CRLF":                        strings.ReplaceAll(cleanTable, "\n", "\r\n"),
		"CR":                          strings.ReplaceAll(cleanTable, "\n", "\r"),
		"no line end":                 strings.TrimSpace(cleanTable),
		"semicolons":                  strings.ReplaceAll(cleanTable, ",", ";"),
		"tabs":                        strings.ReplaceAll(cleanTable, ",", "\t"),
		"bars":                        strings.ReplaceAll(cleanTable, ",", "|"),
		"decimal comma":               comma,
		"decimal comma and thousands": strings.NewReplacer("1200", "1.200", "4000", "4.000").Replace(comma),
		"decimal comma behind tabs":   strings.ReplaceAll(comma, ";", "\t"),
		"quoted decimal comma":        "t_ms,client,class,key\n0,0,put,17\n\"12,5\",1,get,17\n1200,,get,4000\n",
		"thousands":                   "t_ms,client,class,key\n0,0,put,17\n12.5,1,get,17\n\"1,200\",,get,\"4,000\"\n",
		"thousands with blanks":       strings.NewReplacer("1200", "1\u202f200", "4000", "4 000").Replace(comma),
		"separator in the first line": "sep=;\n" + comma,
		"quoted separator line":       "\ufeff\"SEP=;\"\r\n" + strings.ReplaceAll(comma, "\n", "\r\n"),
		"case and blanks": strings.Replace(cleanTable, "t_ms,client,class,key", " T_MS , Client,CLASS,Key ",
			1),
		"blank for the underscore":  strings.Replace(cleanTable, "t_ms", "t ms", 1),
		"quoted cells":              "\"t_ms\",\"client\",\"class\",\"key\"\n\"0\",\"0\",\"put\",\"17\"\n\"12.5\",\"1\",\"get\",\"17\"\n\"1200\",\"\",\"get\",\"4000\"\n",
		"separators at the end":     strings.ReplaceAll(cleanTable, "\n", ",,\n"),
		"separators of rows only":   strings.Replace(strings.ReplaceAll(cleanTable, "\n", ",\n"), "key,", "key", 1),
		"empty lines":               "\n,,,\n" + strings.ReplaceAll(cleanTable, "\n", "\n\n") + ",,,\n   \n",
		"title":                     "\"Load of Monday; both shifts\"\n\n" + cleanTable,
		"other order":               "key,class,client,t_ms\n17,put,0,0\n17,get,1,12.5\n4000,get,,1200\n",
		"extra columns":             "Remarks,t_ms,client,client_ip,class,key,Remarks\nfirst,0,0,a,put,17,\n\"1,5\",12.5,1,b,get,17,x\n,1200,,,get,4000,3\n",
		"unit in brackets":          strings.Replace(cleanTable, "t_ms", "T (ms)", 1),
		"title that names a column": "Sorted by,t_ms\nLoad of \"Monday\"\n" + cleanTable,
		"NULL for an empty cell":    strings.Replace(cleanTable, ",,", ",NULL,", 1),
	} {
		rows, err := read(text)
		require.NoError(t, err, name)
		require.Equal(t, want, rows, name)
	}
	rows, err := read("t_ms;key\n1.234;7\n5;1.234.567\n")
	require.NoError(t, err, "1.234.567 shows that the point in 1.234 separates thousands")
	require.Equal(t, []string{"1234000 - - 7", "5000 - - 1234567"}, rows)
	rows, err = read("t_ms;key\n0.800;7\n1.200;7\n")
	require.NoError(t, err, "0.800 shows that the point in 1.200 is a decimal mark")
	require.Equal(t, []string{"800 - - 7", "1200 - - 7"}, rows)
	rows, err = read("t_ms,class,key\n5\n6,get\n")
	require.NoError(t, err, "spreadsheets leave empty cells at the end out")
	require.Equal(t, []string{"5000 - - -", "6000 - get -"}, rows)
}

// An error names the line, the column and the rejected value.
func TestErrorsNamePositionAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"":                                "t.csv:1: a header line must name the columns, for example t_ms,client,class,key",
		"t_ms,clint\n":                    `t.csv:1: unknown column "clint"; did you mean "client"?`,
		"time;client\n5;1\n":              "t.csv:1: the column t_ms is missing; there are: time, client",
		"t_ms,clinet\n":                   `unknown column "clinet"; did you mean "client"? Rename it`,
		"t_ms,Client ID\n":                `unknown column "Client ID"; did you mean "client"?`,
		"t_ms,kye\n":                      `did you mean "key"?`,
		"Monday\nt_s,client\n":            `t.csv:2: unknown column "t_s"; did you mean "t_ms"?`,
		"t_ms,key,Key\n":                  `t.csv:1: column "Key" appears twice`,
		"client\n1\n":                     "t.csv:1: the column t_ms is missing",
		"t_ms,key\n1,2\n1,x\n":            `t.csv:3: key (column 2) is "x"; a number is needed`,
		"sep=;\nt_ms;key\n1;2\n1;x\n":     `t.csv:4: key (column 2) is "x"`,
		"Monday\n\nt_ms;key\n1;2,5\n":     `t.csv:4: key (column 2) is "2,5"; a whole number is needed`,
		"t_ms,client\n1,-1\n":             `t.csv:2: client (column 2) is "-1"; allowed is 0 to 1000000000`,
		"t_ms,client\n1,2000000000\n":     "allowed is 0 to 1000000000",
		"t_ms;key\n1;1,234\n":             `t.csv:2: key (column 2) is "1,234", which may be 1.2340 or 1234; write one of the two`,
		"t_ms;key\n5;1.000\n":             `key (column 2) is "1.000", which may be`,
		"t_ms;key\n800;1\n1.200;1\n":      `t.csv:3: t_ms (column 1) is "1.200", which may be 1.2000 or 1200`,
		"t_ms\n1,2\n":                     `t.csv:2: "2" is in column 2, which has no name in the header`,
		",t_ms\nmon,2\n":                  `t.csv:2: "mon" is in the first column, which has no name and does not hold row numbers`,
		"t_ms\n12:30\n":                   `t_ms (column 1) is "12:30"; a number is needed`,
		"t_ms\n1.2.3\n":                   `is "1.2.3"; a number is needed`,
		"t_ms\n1e999999999\n":             "a number is needed",
		"t_ms,class\n1,caf\xe9\n":         "t.csv:2: this is not UTF-8",
		"t_ms,class\n1,put\n2,\"a\n3,b\n": "t.csv:3: a cell that begins with a quotation mark does not end with one",
		"t_ms,class\n1,a\"b\n":            "t.csv:2: a quotation mark is inside a cell, at character 4",
	} {
		_, err := read(text)
		require.ErrorContains(t, err, want, "%q", text)
	}
}

// Parsed numbers stay within their bounds for arbitrary input.
func TestNumbersStayWithinBounds(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{"1", "0", "23", ",", ";", "\t", ".", " ", "\n", "\"", "-", "e", "'", "\r", "nan"})).Draw(rt, "text"), "")
		r, err := NewReader("f", []byte(rapid.SampledFrom([]string{"t_ms,key\n", "t_ms;key\n", "sep=;\n;t_ms;client\n"}).Draw(rt, "header")+text), columns...)
		require.NoError(rt, err)
		for r.Next() {
			for i := range columns {
				if v, ok := r.Number(i, 6*(i&1), 1e15); ok {
					require.True(rt, v >= 0 && v <= 1e15, "%d of %q", v, r.Text(i))
				}
			}
		}
	})
}

func FuzzReader(f *testing.F) {
	f.Add([]byte(cleanTable))
	f.Add([]byte("sep=;\n;t_ms;client\n1;1.234,5;3,0\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := NewReader("f", data, columns...)
		if err != nil {
			return
		}
		for r.Next() {
			for i := range columns {
				if v, ok := r.Number(i, 6, 1e15); ok && (v < 0 || v > 1e15) {
					t.Fatalf("%d of %q", v, r.Text(i))
				}
			}
		}
	})
}
