// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"fmt"
	"math"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/bootclock"
)

const day = 24 * time.Hour

var testLimits = Limits{PerCall: 2, PerDay: 320}

func budgetInBoot(dir Dir, boot string) *Budget {
	return &Budget{Dir: dir, boot: boot, sinceBoot: func() bootclock.Time { return bootclock.Time{ID: boot, Seconds: 1} }}
}

func take(t *testing.T, b *Budget, calls int) {
	for range calls {
		_, err := b.Update(t.Context(), func(a *Allowance) error { return a.Take(1, 1) })
		require.NoError(t, err)
	}
}

func current(t *testing.T, b *Budget) Allowance {
	a, err := b.Update(t.Context(), nil)
	require.NoError(t, err)
	return a
}

func TestOnlyElapsedTimeRenewsTheDailyLimit(t *testing.T) {
	type step struct {
		clock, uptime  time.Duration // the clock is relative to noon of the first day
		reboot, renews bool
	}
	for name, steps := range map[string][]step{
		"midnight":       {{clock: 11 * time.Hour, uptime: 11 * time.Hour}, {clock: day / 2, uptime: day / 2, renews: true}},
		"steps":          {{clock: -400 * day}, {clock: 0}, {clock: day}, {clock: 400 * day}},
		"to midnight":    {{clock: 3*day/2 - time.Minute, uptime: day / 2, renews: true}, {clock: 2 * day, uptime: day}},
		"switched off":   {{clock: day, reboot: true, renews: true}, {clock: 2 * day}},
		"no battery":     {{clock: -400 * day, reboot: true}, {clock: 0}, {clock: day}},
		"late NTP":       {{clock: -400 * day, reboot: true}, {clock: day, renews: true}},
		"future":         {{clock: 400 * day, reboot: true, renews: true}, {clock: 0}, {clock: day, uptime: day, renews: true}},
		"future, reboot": {{clock: 400 * day, reboot: true, renews: true}, {reboot: true}, {clock: day, uptime: day, renews: true}},
	} {
		noon, a := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), Allowance{Boot: "first"}
		for i, s := range append([]step{{renews: true}}, steps...) {
			if s.reboot {
				a.RenewAfter = 0
			}
			a.Promised = 7
			a.renew(noon.Add(s.clock), func() bootclock.Time { return bootclock.Time{Seconds: s.uptime.Seconds()} })
			require.Equal(t, s.renews, a.Promised == 0, "%s, step %d", name, i)
		}
	}
}

func TestSettingLimitsCorrectsAFutureDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // stops the clock
		b := budgetInBoot(Dir(t.TempDir()), "")
		_, err := b.Update(t.Context(), func(a *Allowance) error {
			a.Day, a.Promised = dayOf(time.Now().Add(400*day)), 7
			return nil
		})
		require.NoError(t, err)
		require.NoError(t, b.SetLimits(t.Context(), testLimits))
		a := current(t, b)
		require.EqualValues(t, 7, a.Promised)
		require.ErrorIs(t, a.Take(0, math.MaxUint64), ErrLimit)
		time.Sleep(day)
		require.Zero(t, current(t, b).Promised)
	})
}

func TestNeitherCorruptionNorAPowerCutRaisesALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct{ file, content, boot string }{
			"empty":              {budgetName, "", "first"},
			"zeros":              {budgetName, "\x00\x00", "first"},
			"torn":               {budgetName, `{"vers`, "first"},
			"outdated":           {budgetName, "OLD", "second"},
			"corrupt checkpoint": {checkpointName, `{"vers`, "second"},
		} {
			dir := Dir(t.TempDir())
			b := budgetInBoot(dir, "first")
			require.NoError(t, b.SetLimits(t.Context(), testLimits))
			if c.content == "OLD" {
				c.content = string(b.record.content)
			}
			take(t, b, 40)
			require.NoError(t, os.WriteFile(dir.path(c.file), []byte(c.content), 0o600))
			a := current(t, budgetInBoot(dir, c.boot))
			require.Equal(t, testLimits, a.Limits, name)
			require.GreaterOrEqual(t, a.Promised, uint64(40), name)
			require.LessOrEqual(t, a.Promised, 40+testLimits.PerDay/reserveDivisor, name)
		}
	})
}

func TestCheckpointsAreRareAndSingleCallsForfeitNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := Dir(t.TempDir())
		for boot := range 3 {
			take(t, budgetInBoot(dir, fmt.Sprint(boot)), 1)
		}
		b, reservations := budgetInBoot(dir, "last"), map[uint64]bool{}
		require.EqualValues(t, 3, current(t, b).Promised)
		for range 250 {
			take(t, b, 1)
			reservations[current(t, b).Reserved] = true
		}
		require.Less(t, len(reservations), 12)
	})
}

func TestLimitsThatRelease05SetsApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := budgetInBoot(Dir(t.TempDir()), "first")
		take(t, b, 5)
		old := fmt.Appendf(nil, `{"version":1,"value":{"perCall":"2","perDay":"320","day":%q,"promised":"6"}}`, dayOf(time.Now()))
		require.NoError(t, os.WriteFile(b.Dir.path(budgetName), old, 0o600))
		a := current(t, b)
		require.Equal(t, []any{testLimits, uint64(6)}, []any{a.Limits, a.Promised})
	})
}

func TestUnreadableBudgetIsNotReset(t *testing.T) {
	for content, want := range map[string]string{`{"vers`: "are corrupt", `{"version":2,"value":[]}`: "upgrade"} {
		b := Budget{Dir: Dir(t.TempDir())}
		require.NoError(t, os.WriteFile(b.Dir.path(budgetName), []byte(content), 0o600))
		for range 2 {
			_, err := b.Update(t.Context(), nil)
			require.ErrorContains(t, err, want)
		}
		require.Equal(t, want == "upgrade", b.SetLimits(t.Context(), testLimits) != nil)
	}
}

func TestErasedFilesDoNotRestoreTheInitialLimits(t *testing.T) {
	for _, size := range []int{0, recordBytes} {
		b := Budget{Dir: Dir(t.TempDir())}
		for _, name := range []string{budgetName, checkpointName} {
			require.NoError(t, os.WriteFile(b.Dir.path(name), make([]byte, size), 0o600))
		}
		_, err := b.Update(t.Context(), nil)
		require.ErrorIs(t, err, errLimitsLost)
		require.NoError(t, b.SetLimits(t.Context(), testLimits))
	}
}

func TestDeletedCheckpointIsRecreated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := budgetInBoot(Dir(t.TempDir()), "first")
		require.NoError(t, b.SetLimits(t.Context(), testLimits))
		take(t, b, 40)
		for _, name := range []string{checkpointName, budgetName} {
			require.NoError(t, os.Remove(b.Dir.path(name)))
			a := current(t, budgetInBoot(b.Dir, "first"))
			require.Equal(t, testLimits, a.Limits, name)
			require.GreaterOrEqual(t, a.Promised, uint64(40), name)
		}
	})
}

func TestLimitsOfAReadOnlyDirectoryApplyToItsSubstitute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := &Budget{Dir: Dir(t.TempDir())}
		require.NoError(t, own.SetLimits(t.Context(), testLimits))
		take(t, own, 1)
		t.Setenv("XDG_STATE_HOME", t.TempDir())
		dir, err := StateDir([32]byte{1})
		require.NoError(t, err)
		take(t, &Budget{Dir: dir, ReadOnly: own.Dir}, 1)
		b := &Budget{Dir: dir, ReadOnly: own.Dir}
		a := current(t, b)
		require.Equal(t, []any{testLimits, uint64(2)}, []any{a.Limits, a.Promised})
		require.ErrorContains(t, b.SetLimits(t.Context(), Limits{PerDay: 500}), "read-only")

		lower := Limits{PerCall: 1, PerDay: 3}
		require.NoError(t, own.SetLimits(t.Context(), lower))
		a = current(t, b)
		require.Equal(t, []any{lower, uint64(2)}, []any{a.Limits, a.Promised}, "a running program follows the change")
	})
}
