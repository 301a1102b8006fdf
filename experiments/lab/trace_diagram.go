// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/diagram"
	"github.com/edgebft/edgebft/protocols"
)

// wantsSVGDiagram reports whether an output file is an SVG message diagram.
func (o *TraceOptions) wantsSVGDiagram() bool {
	return slices.ContainsFunc(o.Files, func(name string) bool { return strings.HasSuffix(name, ".svg") })
}

// checkFiles returns an error if an output file has an unknown format, or does not fit the other options.
func (o *TraceOptions) checkFiles() error {
	formats := []string{".svg", ".html", ".jsonl", ".json", ".shiviz", ".jsonl.zst", ".json.zst", ".shiviz.zst"}
	for _, name := range o.Files {
		if !slices.ContainsFunc(formats, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			return exit.Errorf(exit.Usage, "trace %s: the name must end in one of %s", name, strings.Join(formats, ", "))
		}
	}
	switch {
	case o.wantsSVGDiagram() && len(o.Files) > 1:
		return exit.Errorf(exit.Usage, "an SVG diagram must be the only file of --out; repeat the command for the others")
	case !o.wantsSVGDiagram() && len(o.Nodes)+len(o.Messages)+len(o.Events)+len(o.Hide) > 0:
		return exit.Errorf(exit.Usage,
			"--nodes, --messages, --events and --hide require an SVG output file, for example --out run.svg")
	}
	return nil
}

// traceDiagram runs a scenario and writes its message diagram. focus is the time of the event that o.Around names.
func traceDiagram(ctx context.Context, w IO, t *tracedRun, o TraceOptions, focus protocols.Time) error {
	recorder, err := diagram.NewRecorder(diagram.Options{
		Title: t.title, From: protocols.Time(o.From), To: protocols.Time(o.To), Focus: o.Around, FocusAt: focus,
		Nodes: o.Nodes, Messages: o.Messages, Events: o.Events, Hide: o.Hide,
	})
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	out, err := t.record(ctx, recorder, 0, 0)
	if err != nil {
		return err
	}
	svg, err := recorder.SVG()
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	f, err := os.OpenFile(o.Files[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return wrapCreateError(fmt.Errorf("trace: %w", err))
	}
	_, err = f.Write(svg)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, removeUnfinishedFiles(o.Files))
	}
	if err := w.printTraceFiles(o.Files, out.result); err != nil {
		return err
	}
	return out.checkErr
}

// wrapCreateError adds the exit code to the error of an output file that could not be created.
func wrapCreateError(err error) error {
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%w; remove it or choose another name", err)
	}
	if errors.Is(err, fs.ErrPermission) {
		return exit.Wrap(exit.Infrastructure, err)
	}
	return exit.Wrap(exit.Usage, err)
}
