// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/workloads/market"
)

// openingPricesFile is the path of a file whose lines each hold a channel ID and the price at which the channel was
// opened. The file is needed because ledgers with rules older than version 6 do not record that price.
type openingPricesFile string

func openingPricesOf(cmd *cobra.Command) openingPricesFile {
	return openingPricesFile(strings.TrimSuffix(cmd.Flag("key").Value.String(), founders.KeySuffix) + ".prices")
}

func (file openingPricesFile) add(channel market.ID, price uint64) error {
	f, err := os.OpenFile(string(file), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%x %d\n", channel, price)
	return errors.Join(err, f.Sync(), f.Close())
}

// get returns a channel's opening price, or 0 for an unknown channel.
func (file openingPricesFile) get(channel market.ID) (price uint64, err error) {
	text, err := os.ReadFile(string(file))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if _, rest, found := strings.Cut(string(text), fmt.Sprintf("%x ", channel)); found {
		_, err = fmt.Sscanln(rest, &price)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot read the opening price from %s: %w; set --max-price", file, err)
	}
	return price, nil
}
