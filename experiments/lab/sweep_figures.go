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

// loadFonts loads the fonts for the figures, once.
var loadFonts = sync.OnceValue(func() error {
	style, err := figure.FindStyle(figure.StyleNames()[0])
	if err != nil {
		return err
	}
	return figure.Prepare(style)
})

// figureIndex records the figures that the latest sweep generated together with its report.
type figureIndex struct {
	// The field Of is the hash of the results and the program; see figureInputsHash.
	Of      string   `json:"of"`
	Figures []string `json:"figures"`
}

// figureIndexFile is the file in the figures directory that holds a figureIndex.
const figureIndexFile = "drawn.json"

// figureInputsHash hashes everything that figures and report depend on.
func (x *openedSuite) figureInputsHash(records []*store.Record) string {
	h := sha256.New()
	fmt.Fprintf(h, "%+v\n%s\n", x.env.Revision, x.suite.Profile())
	for _, c := range x.cells {
		fmt.Fprintln(h, c.ID)
	}
	simulated, _, err := x.readTwinResults()
	if err != nil {
		return "" // forces a redraw, which reports the error
	}
	for _, r := range slices.Concat(records, simulated) {
		fmt.Fprintln(h, r.Manifest.Cell, r.Files()[store.ManifestFile])
	}
	text, err := x.suite.Resolved()
	if err != nil {
		return "" // forces a redraw, which reports the error
	}
	h.Write(text)
	return hex.EncodeToString(h.Sum(nil))
}

// existingFigures returns the figure files in dir, or nil if any is missing or they were drawn from other inputs.
func existingFigures(dir, inputsHash string) []string {
	data, err := os.ReadFile(filepath.Join(dir, figureIndexFile))
	var d figureIndex
	if err != nil || json.Unmarshal(data, &d) != nil || d.Of != inputsHash || inputsHash == "" {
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

// writeFiguresAndReport writes the figures, the tables and the report of a sweep, unless they are up to date.
func writeFiguresAndReport(x *openedSuite, records []*store.Record, out *sweepOutput) error {
	page, dir := filepath.Join(x.store.Dir, "report.html"), filepath.Join(x.store.Dir, "figures")
	inputsHash := x.figureInputsHash(records)
	_, pageErr := os.Stat(page)
	_, tablesErr := os.Stat(x.tablesDir())
	if pageErr == nil && tablesErr == nil {
		if out.Figures = existingFigures(dir, inputsHash); out.Figures != nil {
			out.Report = page
			return nil
		}
	}
	if err := loadFonts(); err != nil {
		return err
	}
	// Stale results are plotted until they are rerun, with a warning in the caption.
	figures, written, err := drawFigures(x, DrawOptions{Style: figure.StyleNames()[0], Formats: figure.DefaultFormats(), Mixed: true})
	if err != nil {
		return err
	}
	if err := writeReport(x, page, figures, false); err != nil {
		return err
	}
	out.Figures, out.Report = written, page
	d := figureIndex{Of: inputsHash, Figures: []string{}}
	for _, name := range written {
		d.Figures = append(d.Figures, filepath.Base(name))
	}
	data, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return store.Replace(filepath.Join(dir, figureIndexFile), append(data, '\n'))
}
