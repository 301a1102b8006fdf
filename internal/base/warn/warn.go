// SPDX-License-Identifier: Apache-2.0

// Package warn lets a command show the warnings of the libraries that it calls. The command creates a context with [To]
// and passes it to the libraries. With any other context, the libraries print nothing.
package warn

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

type sinkKey struct{}

type sink struct {
	mu            sync.Mutex
	out           io.Writer
	lastPrintedAt map[string]time.Time // keyed by the warning's format string
}

// To returns a context whose warnings are written to out.
func To(ctx context.Context, out io.Writer) context.Context {
	return context.WithValue(ctx, sinkKey{}, &sink{out: out, lastPrintedAt: map[string]time.Time{}})
}

// Printf prints a warning, at most once a minute for each format string. The format string must be a constant.
func Printf(ctx context.Context, format string, args ...any) {
	s, ok := ctx.Value(sinkKey{}).(*sink)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.lastPrintedAt[format]) >= time.Minute {
		s.lastPrintedAt[format] = time.Now()
		fmt.Fprintln(s.out, "warning:", WithoutControls(fmt.Sprintf(format, args...)))
	}
}
