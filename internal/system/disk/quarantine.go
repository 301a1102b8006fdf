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

// keptAside is how many damaged folders stay beside the present one: the first, which shows what happened,
// and the latest.
const keptAside = 3

// SetAside moves a damaged folder to a name of its own, where it can be examined, and returns that name.
func SetAside(dir string) (string, error) {
	names, err := filepath.Glob(dir + ".damaged-*")
	if err != nil {
		return "", err
	}
	var kept []int
	for _, name := range names {
		if n, err := strconv.Atoi(strings.TrimPrefix(name, dir+".damaged-")); err == nil {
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
	for len(kept) >= keptAside {
		if err := os.RemoveAll(fmt.Sprintf("%s.damaged-%d", dir, kept[1])); err != nil {
			return "", err
		}
		kept = slices.Delete(kept, 1, 2)
	}
	return to, Real{}.SyncDir(filepath.Dir(dir))
}
