// SPDX-License-Identifier: Apache-2.0

package export

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// sampleProcesses are the processes of recordSampleTrace.
var sampleProcesses = []netsim.NodeInfo{{ID: 0, Byzantine: true, Place: "here"}, {ID: 1}, {ID: 2}, {ID: protocols.FirstClient, Clients: 8}}

func TestPageIsSelfContained(t *testing.T) {
	var b bytes.Buffer
	e := Page(&b, Options{Title: "a </script> & more", Look: 1500})
	e.(netsim.TraceIntroducer).Introduce(sampleProcesses)
	recordSampleTrace(e)
	require.NoError(t, e.Close())
	page := b.String()
	require.Contains(t, page, `<title>trace: a &lt;/script&gt; &amp; more</title>`)
	require.Contains(t, page, `"title":"a \u003c/script\u003e \u0026 more"`)
	require.Contains(t, page, `data-look="1500"`)
	require.Contains(t, page, `{"id":0,"name":"replica-0","place":"here","byzantine":true}`)
	require.Empty(t, regexp.MustCompile(`(?:src|href)\s*=\s*["']?(?:https?:)?//`).FindAllString(page, -1))
}

func TestPageInBrowser(t *testing.T) {
	var b bytes.Buffer
	e := Page(&b, Options{Title: "story"})
	e.(netsim.TraceIntroducer).Introduce(sampleProcesses)
	recordSampleTrace(e)
	require.NoError(t, e.Close())
	require.Equal(t, "3 messages from 0.001 ms to 0.004 ms|0.002 ms  replica-1  VOTE from replica-0, 99 B, a, 0.0005 ms on its way, of which 0.00001 ms before the lane was free|1|false", browser.Look(t, b.Bytes(), `
		var count = document.querySelector("header .note").textContent;
		document.querySelector("canvas").dispatchEvent(new KeyboardEvent("keydown", {key: "n"}));
		var before = document.querySelector(".tip").textContent;
		document.querySelector("button.type").click();
		return count + "|" + before + "|" + document.querySelectorAll("button.type").length + "|" + document.querySelector("button.type").getAttribute("aria-pressed");`))
}

// A page with two runs reports the first record in which they differ.
func TestTwoRunsInBrowser(t *testing.T) {
	var b bytes.Buffer
	left, right := Beside(&b, Options{Title: "one"}, Options{Title: "other"})
	recordSampleTrace(left)
	require.NoError(t, left.Close())
	recordSampleTrace(right)
	right.Record(&netsim.Record{Kind: netsim.RecordFault, At: 5000, End: 5000, Process: -1, Node: protocols.Nobody, Peer: protocols.Nobody, Note: "crash"})
	require.NoError(t, right.Close())
	require.Equal(t, "The runs are the same until 0.005 ms, after 9 records; then:\nleft: the run is over\nright: 0.005 ms fault: crash",
		browser.Look(t, b.Bytes(), `return document.querySelector(".differs").innerText;`))
	require.Equal(t, "true", browser.Look(t, b.Bytes(), `
		let svg = "";
		window.Blob = class extends Blob { constructor(parts) { super(parts); svg = parts[0]; } };
		HTMLAnchorElement.prototype.click = () => {};
		[...document.querySelectorAll("button")].find(b => b.textContent === "save SVG").click();
		return String(svg.includes("path d=") && !svg.includes("NaN"));`), "the diagram has lines at valid coordinates")
}

// If two differing records have the same description, the page lists the differing fields. Idle clients and agents get
// no column.
func TestDifferenceInAFieldInBrowser(t *testing.T) {
	var b bytes.Buffer
	left, right := Beside(&b, Options{Title: "one"}, Options{Title: "other"})
	for i, e := range []Exporter{left, right} {
		e.(netsim.TraceIntroducer).Introduce(append(sampleProcesses, netsim.NodeInfo{ID: protocols.FirstAgent}))
		e.Record(&netsim.Record{Kind: netsim.RecordTimer, At: 1000, End: protocols.Time(2000 + i), Node: 1, Peer: protocols.Nobody})
		require.NoError(t, e.Close())
	}
	got := browser.Look(t, b.Bytes(), `return document.querySelector("h1").textContent + "|" + document.querySelector(".differs").lastChild.textContent + "|" + document.querySelector("header .note").textContent;`)
	require.Equal(t, "Left: one. Right: other|differs: end 2000 and 2001|0 messages from 0.001 ms to 0.002 ms; 4 clients or agents without any are left out", got)
}
