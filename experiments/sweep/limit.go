// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// runWithLimit runs a cell and shows its progress. It returns simwatch.ErrLimit if the cell exceeded CellLimit.
func (s *sweeper) runWithLimit(c *suite.Cell) (*result.Outcome, error) {
	cell := s.progress.beginCell(c.Label())
	defer s.progress.endCell(cell)
	ctx, release := simwatch.Limit(simwatch.With(s.ctx, s.progress.watcher(cell)), s.CellLimit)
	defer release()
	out, err := s.runWithRecover(ctx, c)
	if isInterruption(err) && errors.Is(context.Cause(ctx), simwatch.ErrLimit) {
		limit := result.Attachment{Name: store.LimitFile, Data: []byte(s.CellLimit.String())}
		return &result.Outcome{Attachments: []result.Attachment{limit}}, simwatch.ErrLimit
	}
	return out, err
}

func (s *sweeper) limitReason() string {
	return fmt.Sprintf("stopped at the limit of %v of CPU time; a larger --cell-limit reruns it", s.CellLimit)
}
