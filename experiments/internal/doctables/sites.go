// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// markedSitesPattern matches the YAML of a siteMarker, and the table after it if there is one.
var markedSitesPattern = regexp.MustCompile(`(?m)^<!-- sites\n((?s:.*?))-->\n((?:\n?(?:\|.*\n)+)?)`)

// siteMarker describes a table with one site per row. The sites are simulated with the defaults of "edgebft capacity".
// A row that sets a number of devices shows the trial with that number. Any other row shows the site's capacity.
type siteMarker struct {
	Lifetime bool     `key:"lifetime" doc:"show the history and the disk writes instead of the trial; every row needs devices"`
	Set      []string `key:"set" doc:"scenario keys of all rows, as for --set"`
	Rows     []struct {
		Title string   `key:"title"`
		Set   []string `key:"set"`
	} `key:"rows"`
}

const siteHeader = "\n| site | devices | radios | p50, ms | p99, ms | outage, s | p99 after, ms | verdict |\n" +
	"|---|--:|--:|--:|--:|--:|--:|---|\n"

const lifetimeHeader = "\n| site | devices | board, GB | history, minutes | GB a day | with the interval |\n" +
	"|---|--:|--:|--:|--:|--:|\n"

type siteRow struct {
	title         string
	showsLifetime bool
	*capacity.Site
}

func readSiteRows(path, yaml string) (rows []siteRow, err error) {
	var m siteMarker
	doc, err := strict.Parse(path, []byte(yaml))
	if err == nil {
		err = doc.Decode(&m)
	}
	if err != nil {
		return nil, err
	}
	for _, row := range m.Rows {
		s, err := scenario.Parse(row.Title, []byte("{}"), slices.Concat(m.Set, row.Set)...)
		if err != nil {
			return nil, err
		}
		site, err := capacity.NewSite(run.Catalog(), s, capacity.NewRule("p99", time.Second), capacity.DefaultInterval)
		if err != nil {
			return nil, err
		}
		rows = append(rows, siteRow{row.Title, m.Lifetime, site})
	}
	return rows, nil
}

func (x siteRow) markdown(p *capacity.Probe) string {
	fields := []string{x.title, display.Decimals(float64(p.Devices), 0), display.Decimals(float64(p.ClientHosts), 0)}
	if r := p.Recovery; r == nil {
		fields = append(fields, "-", "-", "-", "-")
	} else {
		for _, v := range []result.Millis{r.BeforeMS.P50, r.BeforeMS.P99, p.OutageMS / 1000, r.AfterMS.P99} {
			fields = append(fields, display.Number(v.Float()))
		}
	}
	return "| " + strings.Join(fields, " | ") + " | " + cmp.Or(p.Failure, "passes") + " |\n"
}

// lifetimeMarkdown simulates the site, and returns its row in a table with lifetimeHeader.
func (x siteRow) lifetimeMarkdown(ctx context.Context) (string, error) {
	l, err := x.Lifetime(ctx, simulateSite, x.Asked)
	if err != nil {
		return "", err
	}
	board := fmt.Sprint(l.History.BoardGB)
	if term := l.History.MaxTermS; term > 0 {
		board += fmt.Sprintf(", with terms of %d h", term/3600)
	}
	fields := []string{
		x.title, display.Decimals(float64(x.Asked), 0), board,
		display.Decimals(float64(l.History.ReachS)/60, 0), display.Decimals(float64(l.Card.BytesPerDay)/1e9, 1), "-",
	}
	if paced := l.Card.PacedBytesPerDay; paced > 0 {
		fields[len(fields)-1] = display.Decimals(float64(paced)/1e9, 1)
	}
	return "| " + strings.Join(fields, " | ") + " |\n", nil
}

// siteMarkdown returns the row of a site.
func (r *recorder) siteMarkdown(ctx context.Context, x siteRow) (string, error) {
	if x.showsLifetime {
		return x.lifetimeMarkdown(ctx)
	}
	p, err := r.measureSite(ctx, x)
	if err != nil {
		return "", err
	}
	return x.markdown(p), nil
}

func simulateSite(ctx context.Context, s *scenario.Scenario) (*result.Result, error) {
	out, err := run.Sim(ctx, run.Catalog(), s, run.Options{})
	if err != nil {
		return nil, err
	}
	if state, reason := out.Result.Judge(); state == result.Violated {
		return nil, fmt.Errorf("%d devices: %s", s.Clients, reason)
	}
	return out.Result, nil
}

// measureSite returns the trial that a row shows. It caches the result in a file, in the format of edgebft capacity
// --json. Any value of the flag -rerun bypasses that cache.
func (r *recorder) measureSite(ctx context.Context, x siteRow) (*capacity.Probe, error) {
	s, err := x.First()
	if err != nil {
		return nil, err
	}
	found := new(capacity.Found)
	file := filepath.Join(r.dir, "sites", fmt.Sprintf("%s-%d.json", s.ID(), x.Asked))
	if data, err := os.ReadFile(file); err == nil && len(r.rerun) == 0 && json.Unmarshal(data, found) == nil {
		return cmp.Or(found.At, found.Above), nil
	}
	fmt.Fprintf(r.log, "%s: measuring %s\n", file, x.title)
	if x.Asked > 0 {
		found.At, err = x.Try(ctx, simulateSite, x.Asked, s.Seed)
	} else {
		found, err = x.Search(ctx, simulateSite, func(*capacity.Probe) {})
	}
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(found)
	if err = cmp.Or(err, os.MkdirAll(filepath.Dir(file), 0o755)); err != nil {
		return nil, err
	}
	return cmp.Or(found.At, found.Above), store.Replace(file, data)
}

// rewriteSites regenerates the tables of sites on a page.
func rewriteSites(ctx context.Context, r *recorder, path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text := string(data)
	for _, at := range slices.Backward(markedSitesPattern.FindAllStringSubmatchIndex(text, -1)) {
		rows, err := readSiteRows(path, text[at[2]:at[3]])
		if err != nil {
			return err
		}
		table := siteHeader
		if len(rows) > 0 && rows[0].showsLifetime {
			table = lifetimeHeader
		}
		for _, row := range rows {
			line, err := r.siteMarkdown(ctx, row)
			if err != nil {
				return fmt.Errorf("%s: %s: %w", path, row.title, err)
			}
			table += line
		}
		text = text[:at[4]] + table + text[at[5]:]
	}
	return r.replacePage(path, string(data), text)
}
