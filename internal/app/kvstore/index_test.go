// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func (x *index) all(yield func(key, value string) bool) { x.ascend("", yield) }

// The index grows and shrinks in turn, with records from a few bytes to several pages.
func TestIndexMatchesMapAcrossPages(t *testing.T) {
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 0))
		randomKey := func() string { return strings.TrimLeft(fmt.Sprint(r.IntN(16<<seed)), "0") }
		x, m := new(index), model{}
		for round := range 12 {
			view, frozen := x.clone(), maps.Clone(m)
			for range 1000 {
				c := cell{key: randomKey(), present: r.IntN(10) > 8*(round%2)}
				old, present := m[c.key]
				if delete(m, c.key); c.present {
					c.value = strings.Repeat(fmt.Sprint(round), r.IntN(1<<r.IntN(13)))
					m[c.key] = c.value
				}
				require.Equal(t, cell{c.key, old, present}, x.set(c))
			}
			require.Equal(t, frozen, model(maps.Collect(view.all)))

			start, got := randomKey(), []string(nil)
			x.ascend(start, func(key, _ string) bool { got = append(got, key); return true })
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(key string) bool { return key < start })
			require.True(t, slices.Equal(want, got), "from %q: got %q, want %q", start, got, want)

			var size int64
			for _, page := range x.pages.Scan {
				_, _, rest := cutRecord(page)
				require.True(t, len(page) <= pageSize || rest == "", "only a single record may exceed a page")
				size += int64(len(page))
			}
			require.Equal(t, size, x.size)

			if round%3 == 0 {
				var b indexBuilder
				for key, value := range x.all {
					b.add([]byte(key), []byte(value))
				}
				x = b.finish()
			}
		}
	}
}
