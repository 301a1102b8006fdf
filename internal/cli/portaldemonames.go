// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/portal/client"
)

// demoNames holds the display names of the demo's accounts. Each account is named after its key file.
type demoNames struct{ byAccount sync.Map }

func (n *demoNames) lookup(account uint64) string {
	found, _ := n.byAccount.Load(account)
	name, _ := found.(string)
	return name
}

// watchKeyFiles looks up the accounts of new key files until ctx ends.
func (n *demoNames) watchKeyFiles(ctx context.Context, keys, url string) error {
	c, known := client.New(url), make(map[string]bool)
	for pause := time.Second; ; pause = min(pause*3/2, time.Minute) { // most accounts open at startup
		files, err := os.ReadDir(keys)
		if err != nil {
			return err
		}
		for _, file := range files {
			name, ok := strings.CutSuffix(file.Name(), founders.KeySuffix)
			if !ok || known[name] {
				continue
			}
			seed, err := readSeed(filepath.Join(keys, file.Name()))
			if err != nil {
				continue
			}
			if a, err := c.Account(ctx, seed); err == nil {
				n.byAccount.Store(a.Number, name)
				known[name] = true
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
	}
}
