// SPDX-License-Identifier: Apache-2.0

package hostlist

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

const maxEntryBytes = 1024

var (
	// bracketedHostPattern matches brackets that enclose a whole address or name, as in [::1]:7000.
	bracketedHostPattern = regexp.MustCompile(`^([^\[\]]*[@/])?\[[^\[\]]*\](:\w*)?$`)
	numberRangePattern   = regexp.MustCompile(`^(\d{1,9})(?:[-:](\d{1,9})(?::([1-9]\d{0,8}))?)?$`)
	letterRangePattern   = regexp.MustCompile(`^([a-z][-:][a-z]|[A-Z][-:][A-Z])$`)
)

// expandRanges returns the names that an entry stands for, or errTooManyHosts if there are more than limit names.
func expandRanges(entry string, limit int) ([]string, error) {
	switch {
	case limit < 1:
		return nil, errTooManyHosts
	case len(entry) > maxEntryBytes:
		return nil, fmt.Errorf("an entry has %d bytes; the maximum is %d", len(entry), maxEntryBytes)
	case bracketedHostPattern.MatchString(entry):
		return []string{entry}, nil
	}
	names := []string{""}
	for rest := entry; rest != ""; {
		prefix, after, opened := strings.Cut(rest, "[")
		ranges, after, closed := strings.Cut(after, "]")
		if opened != closed || strings.ContainsAny(prefix, "]{}") {
			return nil, fmt.Errorf("%q is not a valid range; write it like pi[1-4]", entry)
		}
		values := []string{""}
		if opened {
			var err error
			if values, err = rangeValues(ranges, limit/len(names)); err != nil {
				return nil, err
			}
		}
		var longer []string
		for _, name := range names {
			for _, value := range values {
				longer = append(longer, name+prefix+value)
			}
		}
		names, rest = longer, after
	}
	return names, nil
}

// rangeValues expands the text between brackets, in the notation of Slurm (01-04,7) or Ansible (01:09:2, :3, a:d).
func rangeValues(ranges string, limit int) (values []string, err error) {
	for part := range strings.SplitSeq(ranges, ",") {
		part = strings.TrimSpace(part)
		if strings.HasPrefix(part, ":") {
			part = "0" + part
		}
		first, last, step, format := 0, -1, 1, "%c"
		if m := numberRangePattern.FindStringSubmatch(part); m != nil {
			first, _ = strconv.Atoi(m[1]) // cannot fail: the pattern allows at most nine digits
			last, _ = strconv.Atoi(cmp.Or(m[2], m[1]))
			step, _ = strconv.Atoi(cmp.Or(m[3], "1"))
			format = fmt.Sprintf("%%0%dd", len(m[1]))
		} else if letterRangePattern.MatchString(part) {
			first, last = int(part[0]), int(part[2])
		}
		if last < first {
			return nil, fmt.Errorf("[%s] is not a valid ascending range; write it like [1-4], [01:04] or [1-3,7]", ranges)
		}
		if (last-first)/step >= limit-len(values) {
			return nil, errTooManyHosts
		}
		for i := first; i <= last; i += step {
			values = append(values, fmt.Sprintf(format, i))
		}
	}
	return values, nil
}
