// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/store"
)

// prepare loads the fonts for the figures, once.
var prepare = sync.OnceValue(func() error {
	style, err := figure.FindStyle(figure.StyleNames()[0])
	if err != nil {
		return err
	}
	return figure.Prepare(style)
})

// drawing records the figures and the report that a sweep made last.
type drawing struct {
	// Of identifies the results and the program.
	Of      string   `json:"of"`
	Figures []string `json:"figures"`
}

// drawingFile holds a drawing, in the directory of the figures.
const drawingFile = "drawn.json"

// identify hashes everything that figures and report depend on.
func (x *opened) identify(records []*store.Record) string {
	h := sha256.New()
	fmt.Fprintf(h, "%+v\n%s\n", x.env.Revision, x.suite.Profile())
	for _, c := range x.cells {
		fmt.Fprintln(h, c.ID)
	}
	simulated, _, err := x.recordedTwin()
	if err != nil {
		return "" // as below
	}
	for _, r := range slices.Concat(records, simulated) {
		fmt.Fprintln(h, r.Manifest.Cell, r.Files()[store.ManifestFile])
	}
	text, err := x.suite.Resolved()
	if err != nil {
		return "" // "" makes the sweep draw again, which reports the error
	}
	h.Write(text)
	return hex.EncodeToString(h.Sum(nil))
}

// drawn returns the existing figures of these results, nil if one is missing.
func drawn(dir, of string) []string {
	data, err := os.ReadFile(filepath.Join(dir, drawingFile))
	var d drawing
	if err != nil || json.Unmarshal(data, &d) != nil || d.Of != of || of == "" {
		return nil
	}
	names := make([]string, len(d.Figures))
	for i, name := range d.Figures {
		names[i] = filepath.Join(dir, name)
		if _, err := os.Stat(names[i]); err != nil {
			return nil
		}
	}
	return names
}

// illustrate draws the figures of a sweep and writes its report, unless they are there.
func illustrate(x *opened, records []*store.Record, out *swept) error {
	page, dir := filepath.Join(x.store.Dir, "report.html"), filepath.Join(x.store.Dir, "figures")
	of := x.identify(records)
	if _, err := os.Stat(page); err == nil {
		if out.Figures = drawn(dir, of); out.Figures != nil {
			out.Report = page
			return nil
		}
	}
	if err := prepare(); err != nil {
		return err
	}
	// Stale results stay until they are run again; the captions say so.
	figures, written, err := draw(x, DrawOptions{Style: figure.StyleNames()[0], Formats: figure.DefaultFormats(), Mixed: true})
	if err != nil {
		return err
	}
	if err := writeReport(x, page, figures, false); err != nil {
		return err
	}
	out.Figures, out.Report = written, page
	d := drawing{Of: of, Figures: []string{}}
	for _, name := range written {
		d.Figures = append(d.Figures, filepath.Base(name))
	}
	data, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return store.Replace(filepath.Join(dir, drawingFile), append(data, '\n'))
}
