// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/format/csvtable"
)

// timeStems lists the names of timestamp columns by priority. A list applies only if the table has no column from an
// earlier list.
var timeStems = [][]string{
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

// clientAliases name columns of client identifiers, which are names even if they consist of digits.
var clientAliases = []string{"client_id", "clientid", "client_name"}

// withSuffixes returns each stem alone, with "_utc", and with each unit and date order suffix.
func withSuffixes(stems ...string) (names []string) {
	for _, stem := range stems {
		for _, suffix := range slices.Concat([]string{"", "_utc"}, units, dateOrders) {
			names = append(names, stem+suffix)
		}
	}
	return names
}

// inHeader returns the names that occur in header.
func inHeader(header, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(header, name) })
}

// open returns a reader and its columns, named as in this file. The date column is included only if the file has it.
func open(file string, data []byte) (*csvtable.Reader, []csvtable.Column, error) {
	own := slices.Clone(columns[:])
	names := []string{own[at].Name}
	header := csvtable.Header(data, names...)
	for _, stems := range timeStems {
		if len(inHeader(header, names)) == 0 {
			names = withSuffixes(stems...)
			header = csvtable.Header(data, names...)
		}
	}
	found := inHeader(header, names)
	if len(found) == 0 {
		own[at].Name = "timestamp"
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
	own[at].Name = found[0]
	if aliases := inHeader(header, clientAliases); len(aliases) > 0 && !slices.Contains(header, own[client].Name) {
		own[client] = csvtable.Column{Name: aliases[0]}
	}
	if dates := inHeader(header, withSuffixes("date")); len(dates) == 1 && dates[0] != own[at].Name {
		own = append(own, csvtable.Column{Name: dates[0]})
	}
	if own[at].Name == columns[at].Name {
		r, err := csvtable.NewReader(file, data, own...)
		return r, own, err
	}
	r, err := csvtable.NewLogReader(file, data, own...)
	return r, own, err
}
