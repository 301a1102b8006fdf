// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/csvtable"
)

// timeColumnBaseNames holds groups of timestamp column names, by descending priority. A group applies only if the table
// has no column from an earlier group.
var timeColumnBaseNames = [][]string{
	{
		"timestamp", "@timestamp", "time", "datetime", "date_time", "ts", "t", "arrival", "arrival_time", "created_at",
		"received_at",
	},
	{
		"last_changed", "last_updated", "date/time", "time_stamp", "local_time", "event_time", "epoch", "unix_time",
		"recorded_at", "measured_at", "published_at", "createdat", "receivedat",
	},
	{"date"},
}

// clientAliases lists alternative names of the client column. The values in such a column are treated as names, even if
// they consist of digits.
var clientAliases = []string{"client_id", "clientid", "client_name"}

// withSuffixes returns each stem alone, with "_utc", and with each unit and date order suffix.
func withSuffixes(stems ...string) (names []string) {
	for _, stem := range stems {
		for _, suffix := range slices.Concat([]string{"", "_utc"}, unitSuffixes, dateOrders) {
			names = append(names, stem+suffix)
		}
	}
	return names
}

// namesInHeader returns those of the given names that occur in header.
func namesInHeader(header, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(header, name) })
}

// openTable returns a reader for a trace. It also returns the column definitions, with the column names that this trace
// uses. The date column is included only if the trace has it.
func openTable(file string, data []byte) (*csvtable.Reader, []csvtable.Column, error) {
	own := slices.Clone(columns[:])
	names := []string{own[timeColumn].Name}
	header := csvtable.Header(data, names...)
	for _, stems := range timeColumnBaseNames {
		if len(namesInHeader(header, names)) == 0 {
			names = withSuffixes(stems...)
			header = csvtable.Header(data, names...)
		}
	}
	found := namesInHeader(header, names)
	if len(found) == 0 {
		own[timeColumn].Name = "timestamp"
		if r, ok := csvtable.NewListReader(file, data, isDateTime, own...); ok {
			return r, own, nil
		}
		r, err := csvtable.NewReader(file, data, columns[:]...)
		if err != nil {
			err = fmt.Errorf("%w (a trace is a list of timestamps, or a table whose header has t_ms or timestamp)", err)
		}
		return r, columns[:], err
	} else if len(found) > 1 {
		return nil, nil, fmt.Errorf("%s: the columns %s may each hold the arrival times; rename all but one",
			file, strings.Join(found, " and "))
	}
	own[timeColumn].Name = found[0]
	if aliases := namesInHeader(header, clientAliases); len(aliases) > 0 &&
		!slices.Contains(header, own[clientColumn].Name) {
		own[clientColumn] = csvtable.Column{Name: aliases[0]}
	}
	if dates := namesInHeader(header, withSuffixes("date")); len(dates) == 1 && dates[0] != own[timeColumn].Name {
		own = append(own, csvtable.Column{Name: dates[0]})
	}
	if own[timeColumn].Name == columns[timeColumn].Name {
		r, err := csvtable.NewReader(file, data, own...)
		return r, own, err
	}
	r, err := csvtable.NewLogReader(file, data, own...)
	return r, own, err
}
