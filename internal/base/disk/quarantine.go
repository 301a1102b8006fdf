// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// maxQuarantined is the number of corrupt directories that are kept. The oldest is always kept, because it shows the
// original failure. The others are the most recent directories.
const maxQuarantined = 3

// SetAside renames a corrupt directory so that it can be examined later, and returns the new name.
func SetAside(dir string) (string, error) {
	entries, err := os.ReadDir(filepath.Dir(dir))
	if err != nil {
		return "", err
	}
	var kept []int
	for _, entry := range entries {
		suffix, found := strings.CutPrefix(entry.Name(), filepath.Base(dir)+".damaged-")
		if n, err := strconv.Atoi(suffix); found && err == nil {
			kept = append(kept, n)
		}
	}
	slices.Sort(kept)
	number := 1
	if len(kept) > 0 {
		number = kept[len(kept)-1] + 1
	}
	to := fmt.Sprintf("%s.damaged-%d", dir, number)
	if err := os.Rename(dir, to); errors.Is(err, fs.ErrNotExist) {
		to = "nowhere, because it does not exist any more"
	} else if err != nil {
		return "", err
	}
	for len(kept) >= maxQuarantined {
		if err := os.RemoveAll(fmt.Sprintf("%s.damaged-%d", dir, kept[1])); err != nil {
			return "", err
		}
		kept = slices.Delete(kept, 1, 2)
	}
	return to, Real{}.SyncDir(filepath.Dir(dir))
}
