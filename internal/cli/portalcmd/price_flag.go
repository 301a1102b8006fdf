// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// priceFlag is a number of tokens, optionally per unit of time: 10, 10/20s or 600/h.
type priceFlag struct {
	tokens      *uint64
	perDuration *time.Duration
}

func (priceFlag) Type() string { return "uint64" }

func (f priceFlag) String() string {
	text := strconv.FormatUint(*f.tokens, 10)
	if *f.perDuration != 0 {
		text += "/" + f.perDuration.String()
	}
	return text
}

func (f priceFlag) Set(text string) error {
	amount, period, timed := strings.Cut(text, "/")
	tokens, err := strconv.ParseUint(strings.TrimSpace(amount), 0, 64)
	if err != nil {
		return err
	}
	var per time.Duration
	if period = strings.TrimSpace(period); timed {
		if !strings.ContainsAny(period, "0123456789") {
			period = "1" + period
		}
		if per, err = strict.ParseDuration(period); err != nil || per < time.Millisecond {
			return errors.New("the slash must be followed by a duration, as in 10/20s or 600/h")
		}
	}
	*f.tokens, *f.perDuration = tokens, per
	return nil
}
