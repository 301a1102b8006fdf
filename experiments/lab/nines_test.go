// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/figure"
)

// A single point is a JSON object with two keys. A range, even of one value, gives a list. --digits adds a key.
func TestNinesAsJSON(t *testing.T) {
	w, out := newCapturingIO()
	w.JSON = true
	o := NinesOptions{T: "1", Benign: "4", Correct: "3", Sync: "3"}
	point := `"consistency":{"cft":3,"xft":5,"bft":7},"availability":{"cft":3,"xft":4,"bft":4}`
	failure := `"failure":{"consistency":{"cft":"3.0e-4","xft":"1.2e-6","bft":"6.0e-8"},"availability":{"cft":"3.1e-4","xft":"1.2e-5","bft":"2.4e-5"}}`
	require.NoError(t, Nines(w, o))
	require.JSONEq(t, "{"+point+"}", out.String())
	out.Reset()
	o.Digits = 2
	require.NoError(t, Nines(w, o))
	require.JSONEq(t, "{"+point+","+failure+"}", out.String())
	out.Reset()
	o.Digits, o.Benign = 0, "4..4"
	require.NoError(t, Nines(w, o))
	require.JSONEq(t, `[{"t":1,"benign":4,"correct":3,"sync":3,`+point+`}]`, out.String())
	out.Reset()
	require.NoError(t, Nines(w, NinesOptions{T: "1..2", Benign: "5", Avail: "3"}))
	require.JSONEq(t, `[{"t":1,"benign":5,"avail":3,"consistency":{"cft":4,"xft":7,"bft":9},"availability":{"cft":4,"xft":5,"bft":5}},
		{"t":2,"benign":5,"avail":3,"consistency":{"cft":4,"xft":9,"bft":13},"availability":{"cft":4,"xft":8,"bft":7}}]`, out.String())
}

func TestNinesAsTable(t *testing.T) {
	w, out := newCapturingIO()
	errs := new(bytes.Buffer)
	w.Err, w.Quiet = errs, false
	require.NoError(t, Nines(w, NinesOptions{T: "1", Benign: "3..4", Correct: "2..4", Sync: "3"}))
	var rows []string
	for _, line := range strings.Split(out.String(), "\n") {
		rows = append(rows, strings.Join(strings.Fields(line), " "))
	}
	require.Equal(t, []string{
		"property t benign correct sync CFT XFT BFT", rows[1],
		"consistency 1 3 2 3 2 4 5",
		"consistency 1 3 3 3 2 5 5",
		"consistency 1 4 2 3 3 5 7",
		"consistency 1 4 3 3 3 5 7",
		"consistency 1 4 4 3 3 6 7",
		"availability 1 3 2 3 2 3 3",
		"availability 1 3 3 3 2 4 4",
		"availability 1 4 2 3 3 3 3",
		"availability 1 4 3 3 3 4 4",
		"availability 1 4 4 3 3 5 5", "",
	}, rows)
	require.Contains(t, errs.String(), "skipped 1 of 6 combinations as impossible; the first: correct is 4 and benign is 3")
}

func TestNinesPlotsEachFormatWithoutOverwriting(t *testing.T) {
	dir := t.TempDir()
	w, _ := newCapturingIO()
	o := NinesOptions{T: "1", Benign: "4", Correct: "3", Sync: "1..6"}
	for _, format := range figure.Formats() {
		o.Plot = filepath.Join(dir, "nines."+format)
		require.NoError(t, Nines(w, o))
		data, err := os.ReadFile(o.Plot)
		require.NoError(t, err)
		require.Greater(t, len(data), 1000)
		if format == "svg" {
			for _, text := range []string{"CFT", "XFT", "BFT", "consistency (nines)", "nines synchronous (t=1, benign=4, correct=3)"} {
				require.Contains(t, string(data), text)
			}
		}
	}
	err := Nines(w, o)
	require.ErrorContains(t, err, "exists")
	require.Equal(t, exit.Usage, exit.Code(err))
}

func TestNinesRefuseBadInput(t *testing.T) {
	dir := t.TempDir()
	good := func(change func(*NinesOptions)) NinesOptions {
		o := NinesOptions{T: "1", Benign: "4", Correct: "3", Sync: "3"}
		change(&o)
		return o
	}
	for _, c := range []struct {
		change func(*NinesOptions)
		want   string
	}{
		{func(o *NinesOptions) { o.T = "0" }, `--t "0": expected a whole number from 1 to 100`},
		{func(o *NinesOptions) { o.T = "0..2" }, `--t "0..2": expected`},
		{func(o *NinesOptions) { o.T = "" }, "a parameter is missing"},
		{func(o *NinesOptions) { o.Benign = "8..3" }, `--benign "8..3": expected`},
		{func(o *NinesOptions) { o.Benign = "3..51" }, "from 1 to 50"},
		{func(o *NinesOptions) { o.Benign = "99999999999999999999" }, "from 1 to 50"},
		{func(o *NinesOptions) { o.Sync = "0.999" }, `--sync "0.999": expected a whole number`},
		{func(o *NinesOptions) { o.Sync = "3-8" }, "such as 3..8"},
		{func(o *NinesOptions) { o.Sync = "3..." }, "such as 3..8"},
		{func(o *NinesOptions) { o.Sync = ".." }, "such as 3..8"},
		{func(o *NinesOptions) { o.Sync = "" }, "a parameter is missing"},
		{func(o *NinesOptions) { o.Correct = "5" }, "lower correct to 4"},
		{func(o *NinesOptions) { o.Correct = "5..9" }, "lower correct to 4"},
		{func(o *NinesOptions) { o.Avail = "2" }, "omit avail or the other two"},
		{func(o *NinesOptions) { o.T, o.Benign, o.Correct, o.Sync = "1..100", "1..50", "1..50", "1..50" }, "more than 100000 combinations"},
		{func(o *NinesOptions) { o.Digits = -1 }, "--digits -1: expected 1 to 1000"},
		{func(o *NinesOptions) { o.Plot, o.Sync = "x.jpg", "1..3" }, "x.jpg must end in .svg, .png, .pdf, .tex"},
		{func(o *NinesOptions) { o.Plot = "x.png" }, "none has one; for example --sync 3..8"},
		{func(o *NinesOptions) { o.Plot, o.T, o.Sync = "x.png", "1..2", "1..3" }, "--t and --sync have ranges"},
	} {
		w, out := newCapturingIO()
		o := good(c.change)
		if o.Plot != "" {
			o.Plot = filepath.Join(dir, o.Plot)
		}
		err := Nines(w, o)
		require.ErrorContains(t, err, c.want)
		require.Equal(t, exit.Usage, exit.Code(err), "%v", err)
		require.Empty(t, out.String())
	}
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}
