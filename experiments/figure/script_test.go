// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/vg"

	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// drawAllScript runs each script in a directory. For each resulting image, it reports the series whose colour is
// missing and the number of error bars.
const drawAllScript = `
import json, numpy, runpy, sys
from pathlib import Path
import matplotlib.pyplot as plt
from matplotlib import image, colors
out = {}
for script in sorted(Path(sys.argv[1]).glob("*.py")):
    picture = script.with_suffix(".again.png")
    sys.argv = [str(script), str(picture)]
    ns = runpy.run_path(str(script))
    packed = numpy.rint(255 * image.imread(picture)[..., :3]).astype(int) @ [65536, 256, 1]
    seen = {(v >> 16, v >> 8 & 255, v & 255) for v in numpy.unique(packed).tolist()}
    gone = [name for name, look in ns["LOOKS"].items() if tuple(round(255 * v) for v in colors.to_rgb(look["color"])) not in seen]
    whiskers = sum(type(c).__name__ == "ErrorbarContainer" for ax in ns["axes"] for c in ax.containers)
    out[ns["NAME"]] = {"gone": gone, "intervals": whiskers, "panels": len(ns["axes"])}
    plt.close("all")
print(json.dumps(out))
`

// A figure's script runs from any directory, and shows every series with its error bars.
func TestScriptsDrawTheFigureAgain(t *testing.T) {
	testenv.Needs(t, "Python with matplotlib")
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	style, err := FindStyle("")
	require.NoError(t, err)
	dir := t.TempDir()
	rows := &Figure{Name: "rows", Heading: `A heading with "quotes" and \`, Panels: []Panel{
		{X: Axis{Label: "Time (s)"}, Y: Axis{Label: "ops/s"}, Series: []Series{{Name: "aliph", Line: true, Points: []Point{At(0, 1), At(9, 2)}}}},
		{X: Axis{Label: "Time (s)"}, Rows: []string{"chain", "quorum"}, Series: []Series{
			{Name: "quorum", Silent: true, Points: []Point{{X: 0, XLo: 0, XHi: 4, Y: 1, YLo: 1, YHi: 1, Label: "contention"}}},
			{Name: "chain", Silent: true, Points: []Point{{X: 4, XLo: 4, XHi: 9, Y: 0}}},
		}},
	}}
	stacked := &Figure{Name: "stacked", Panels: []Panel{{Y: Axis{Label: "kbit/s", FromZero: true}, Stacked: true, Categories: []string{"push", "pull"}, Series: []Series{
		{Name: "content", Points: []Point{{X: 0, YHi: 3, Y: 3}, {X: 1, YHi: 2, Y: 2}}},
		{Name: "signatures", Points: []Point{{X: 0, YLo: 3, YHi: 4, Y: 4}, {X: 1, YLo: 2, YHi: 5, Y: 5}}},
	}}}}
	all := append(sampleFigures(), rows, stacked, gridSample())
	all[0].Width = 60 * vg.Millimeter
	for _, f := range all {
		r, err := Render(f, style, nil, "png")
		require.NoError(t, err)
		saveToGallery(t, r)
		_, err = r.Write(dir, nil)
		require.NoError(t, err)
	}
	var found map[string]struct {
		Gone              []string
		Intervals, Panels int
	}
	require.NoError(t, json.Unmarshal([]byte(python.Run(t, []string{"matplotlib"}, drawAllScript, dir)), &found))
	require.Len(t, found, len(all))
	for _, f := range all {
		require.Equal(t, len(f.Panels), found[f.Name].Panels, f.Name)
		if f != rows { // the figure "rows" colours its bars by protocol instance instead of by series
			require.Empty(t, found[f.Name].Gone, f.Name)
		}
	}
	require.Equal(t, 2*3*8, found["curves"].Intervals, "on both axes")
	require.Equal(t, 3+2, found["bars"].Intervals, "only bars with an interval have error bars")
}
