// SPDX-License-Identifier: Apache-2.0

// Package doubt marks unreliable calibrations. The mark is stored in the "doc" key of a profile or topology, so it is
// preserved in copies of the file, and earlier releases can still read the file.
package doubt

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
)

const (
	doubtPrefix       = "doubtful calibration: "
	recalibrationHint = "; repeat edgebft calibrate, or the sweep that calibrated with --rerun all"
)

// Mark appends reasons for doubt to the "doc" key of a file that a calibration has generated.
func Mark(file []byte, reasons ...string) []byte {
	for line := range bytes.Lines(file) {
		quoted, ok := bytes.CutPrefix(bytes.TrimSpace(line), []byte("doc: "))
		if doc, err := strconv.Unquote(string(quoted)); ok && err == nil {
			return bytes.Replace(file, line, fmt.Appendf(nil, "doc: %q\n", markDoc(doc, reasons...)), 1)
		}
	}
	return file
}

func markDoc(doc string, reasons ...string) string {
	for _, reason := range reasons {
		if !strings.Contains(doc, doubtPrefix) {
			reason = doubtPrefix + reason
		}
		doc += "; " + reason
	}
	return doc
}

// Measure calibrates a profile by calling the function "measure". Measurements that are too noisy normally cause an
// error. If o.Force is set, Measure returns the profile anyway, marked as doubtful.
func Measure(measure func(profile.Options) (*profile.Profile, error), o profile.Options) (*profile.Profile, error) {
	forced := o.Force
	o.Force = false
	p, err := measure(o)
	if _, noisy := errors.AsType[*profile.SpreadError](err); !noisy || !forced {
		return p, err
	}
	reason := fmt.Sprintf("CPU times varied by more than %d %%", profile.MaxSpreadPermille/10)
	return profile.Parse(p.Name, Mark(p.Encode(), reason))
}

// Warnings returns a warning for each doubtful calibration that a resolved scenario uses.
func Warnings(s *scenario.Scenario) (list []string) {
	for _, f := range []*scenario.File{s.TopologyFile, s.CostsFile} {
		var keys struct{ Doc string }
		if f == nil || !bytes.Contains(f.Data, []byte("doubtful")) || yaml.Unmarshal(f.Data, &keys) != nil {
			continue
		}
		if _, reasons, ok := strings.Cut(keys.Doc, doubtPrefix); ok {
			list = append(list, doubtPrefix+reasons+recalibrationHint)
		}
	}
	return slices.Compact(list)
}

// Among returns those warnings of a result that come from this package.
func Among(warnings []string) []string {
	return slices.DeleteFunc(slices.Clone(warnings), func(text string) bool { return !strings.HasPrefix(text, doubtPrefix) })
}
