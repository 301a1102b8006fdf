// SPDX-License-Identifier: Apache-2.0

package export

import (
	_ "embed"
	"html"
	"io"
	"strconv"

	"github.com/edgebft/edgebft/protocols"
)

var (
	//go:embed page/view.css
	viewCSS string
	//go:embed page/view.js
	viewJS string
)

// PageLimit caps the trace in an HTML page, in bytes. Browsers are slow with larger traces.
const PageLimit = 48 << 20

// Page writes a self-contained HTML page with a space-time diagram: a line per node, an arrow per message, and time
// running downwards. The page embeds the trace in the format of [JSONLines] and makes no network requests.
func Page(w io.Writer, o Options) Exporter {
	return newPage(w, o, &page{opensPage: true, closesPage: true})
}

// Beside writes a page that shows two traces side by side and marks where they diverge. The first exporter must be
// closed before anything is recorded into the second.
func Beside(w io.Writer, a, b Options) (first, second Exporter) {
	return newPage(w, a, &page{opensPage: true}), newPage(w, b, &page{closesPage: true})
}

func newPage(w io.Writer, o Options, p *page) Exporter {
	if o.Limit <= 0 || o.Limit > PageLimit {
		o.Limit = PageLimit
	}
	p.title, p.initialTime = o.Title, o.Look
	return newExporter(w, o, p)
}

// page embeds a JSON Lines trace in the HTML viewer.
type page struct {
	jsonLines
	opensPage, closesPage bool // whether this trace is the first, and the last, on its page
	initialTime           protocols.Time
}

func (p *page) begin(o *cappedWriter) {
	if p.opensPage {
		o.buf = append(o.buf, "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"+
			"<meta name=\"viewport\" content=\"width=device-width\">\n<title>trace: "...)
		o.buf = append(o.buf, html.EscapeString(p.title)...)
		o.buf = append(o.buf, "</title>\n<style>\n"...)
		o.buf = append(o.buf, viewCSS...)
		o.buf = append(o.buf, "</style>\n</head>\n<body>\n<header><h1>"...)
		o.buf = append(o.buf, html.EscapeString(p.title)...)
		o.buf = append(o.buf, "</h1></header>\n<main data-look=\""...)
		o.buf = strconv.AppendInt(o.buf, int64(p.initialTime), 10)
		o.buf = append(o.buf, "\"></main>\n<noscript>The diagram needs JavaScript; the trace is in the source of this page.</noscript>\n"...)
	}
	o.buf = append(o.buf, "<script class=\"trace\" type=\"application/x-ndjson\">\n"...)
	p.jsonLines.begin(o)
}

func (p *page) end(o *cappedWriter) {
	p.jsonLines.end(o)
	o.buf = append(o.buf, "</script>\n"...)
	if p.closesPage {
		o.buf = append(o.buf, "<script>\n"...)
		o.buf = append(o.buf, viewJS...)
		o.buf = append(o.buf, "</script>\n</body>\n</html>\n"...)
	}
}
