// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/csvtable"
)

// dateOrders lists the possible orders of year, month and day in a date. Each is written as the suffix that selects it
// in a column's name.
var dateOrders = []string{"_ymd", "_dmy", "_mdy"}

// parseDate reads a date in one of dateOrders. The date may include a weekday, and its month may be given by its
// English name.
func parseDate(text, order string) (time.Time, bool) {
	separates := func(c rune) bool { return strings.ContainsRune("-/.,@_ \u00a0", c) }
	fields := strings.FieldsFunc(strings.ToLower(strings.TrimSuffix(text, "T")), separates)
	fields = slices.DeleteFunc(fields, func(field string) bool {
		_, short := time.Parse("Mon", field)
		_, long := time.Parse("Monday", field)
		return field == "at" || short == nil || long == nil
	})
	if len(fields) != 3 {
		return time.Time{}, false
	}
	field := func(letter byte) string { return fields[strings.IndexByte(order, letter)-1] }
	year, month := "2006", "1"
	if len(field('y')) == 2 {
		year = "06"
	}
	if _, err := strconv.Atoi(field('m')); err != nil {
		if month = "January"; len(field('m')) == 3 {
			month = "Jan"
		}
	}
	t, err := time.Parse(year+" "+month+" 2", field('y')+" "+field('m')+" "+field('d'))
	return t, err == nil && t.Year() >= 1970 && t.Year() < 2200
}

// validDateOrders returns those of the given field orders (see dateOrders) under which the date is valid.
func validDateOrders(date string, orders []string) []string {
	return slices.DeleteFunc(slices.Clone(orders), func(order string) bool {
		_, ok := parseDate(date, order)
		return !ok
	})
}

func isDateTime(cell string) bool {
	date, clock := splitDateTime(cell)
	_, _, ok := parseTimeOfDay(clock)
	return ok && len(validDateOrders(date, dateOrders)) > 0
}

// day holds a date and a time zone, both as written in the trace.
type day struct{ date, zone string }

// dateParser parses the dates of a trace. The order of day, month and year, and the meaning of zone abbreviations, can
// be determined only after all rows have been read.
type dateParser struct {
	// column is the column that holds the dates: timeColumn or dateColumn. columnName is its name in the header.
	column     int
	columnName string
	// possibleOrders lists the date orders in which all dates so far are valid.
	possibleOrders []string
	days           []day
	dayIndex       map[day]int32
	dayOfEvent     []int32 // by event
}

// newDateParser returns a dateParser if the current row has a date and a time, and otherwise nil.
func newDateParser(r *csvtable.Reader, own []csvtable.Column) *dateParser {
	c := &dateParser{column: timeColumn, possibleOrders: dateOrders, dayIndex: map[day]int32{}}
	if _, _, ok := parseTimeOfDay(r.Text(timeColumn)); ok && len(own) > dateColumn {
		c.column = dateColumn
	}
	c.columnName = own[c.column].Name
	text, clock := c.dateAndTime(r)
	if i := slices.IndexFunc(dateOrders,
		func(order string) bool { return strings.HasSuffix(c.columnName, order) }); i >= 0 {
		c.possibleOrders = dateOrders[i : i+1]
	} else if strings.Count(text, ".") >= 2 { // no locale has the month first in 01.03.2025
		c.possibleOrders = dateOrders[:2]
	}
	if c.column == timeColumn && !isDateTime(text+clock) {
		return nil
	}
	return c
}

// dateAndTime returns the date and the time of day of the current row. The returned date ends with a separator.
func (c *dateParser) dateAndTime(r *csvtable.Reader) (date, clock string) {
	if c.column == timeColumn {
		return splitDateTime(r.Text(timeColumn))
	}
	return r.Text(c.column) + " ", r.Text(timeColumn)
}

// readTimeOfDay returns the time of day of the current row. addDates adds the date later.
func (c *dateParser) readTimeOfDay(r *csvtable.Reader) time.Duration {
	date, clock := c.dateAndTime(r)
	since, zone, ok := parseTimeOfDay(clock)
	if !ok {
		r.Failf(timeColumn, "is %q; a date and time as in the first row is needed", r.Text(timeColumn))
	}
	i, seen := c.dayIndex[day{date, zone}]
	if !seen {
		i = int32(len(c.days))
		d := day{strings.Clone(date), strings.Clone(zone)}
		c.days, c.dayIndex[d] = append(c.days, d), i
		if c.possibleOrders = validDateOrders(date, c.possibleOrders); len(c.possibleOrders) == 0 {
			r.Failf(c.column, "is %q; a valid date is needed, in the order of the header and the rows above",
				r.Text(c.column))
		} else if (zone == "") != (c.days[0].zone == "") {
			r.Failf(timeColumn, "is %q; either all rows or none must state a time zone", r.Text(timeColumn))
		}
	}
	c.dayOfEvent = append(c.dayOfEvent, i)
	return since
}

// addDates increases each event's time by the offset of the event's day from the first row's day. It fails unless all
// possible date orders give the same result.
func (c *dateParser) addDates(t *Trace) error {
	used := map[string]bool{}
	for _, d := range c.days {
		used[d.zone] = true
	}
	starts := make([]time.Duration, len(c.days))
	for i, d := range c.days {
		fail := func(format string, args ...any) error {
			return t.Errorf(&t.Events[slices.Index(c.dayOfEvent, int32(i))], format, args...)
		}
		offset, ok := zoneOffset(d.zone, used)
		if !ok {
			return fail("the time zone %s is ambiguous or unknown, and other rows have another; "+
				"replace it by its offset, such as +05:30", d.zone)
		}
		for k, order := range c.possibleOrders {
			first, _ := parseDate(c.days[0].date, order)
			own, _ := parseDate(d.date, order)
			start := own.Sub(first) - offset
			if k > 0 && start != starts[i] {
				return fail("the date %q is ambiguous; state the order of day, month and year in the header: %s",
					strings.TrimRight(d.date, " ,T"), c.suggestedHeaders())
			}
			starts[i] = start
		}
	}
	for i := range t.Events {
		t.Events[i].At += starts[c.dayOfEvent[i]]
	}
	return nil
}

// suggestedHeaders lists names for the date column, each of which would select one of the date orders that are still
// possible.
func (c *dateParser) suggestedHeaders() string {
	stem := "timestamp"
	if c.column == dateColumn {
		stem = "date"
	}
	var names []string
	for _, order := range c.possibleOrders {
		names = append(names, stem+order)
	}
	return "name the column " + strings.Join(names, " or ")
}
