// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/portal/internal/bootclock"
)

const (
	// budgetName is the file with the current Allowance. It is written for each call, and not synced.
	budgetName = "budget.json"
	// checkpointName is the file with a durable copy of the Allowance. It is replaced before Promised exceeds Reserved.
	checkpointName = "limits.json"
	// reserveDivisor sets the largest share of the daily limit that a checkpoint reserves, and a reboot forfeits.
	reserveDivisor = 16
	// checkInterval is how often a busy payer looks for a deleted checkpoint. Looking in each call would slow it down.
	checkInterval = time.Second
)

var errLimitsLost = errors.New("the stored limits are corrupt")

// Budget reads and updates the Allowance that is stored in a directory. It is safe for concurrent use.
type Budget struct {
	Dir Dir
	// ReadOnly, if set, is the key's own directory, for which Dir is the substitute. If it has limits, they apply.
	ReadOnly Dir

	mu        sync.Mutex
	record    Record[Allowance]
	sinceBoot func() bootclock.Time
	boot      string
	inherited Allowance // from ReadOnly
	checkedAt time.Time // when the checkpoint's file was last looked for
	// promised is the amount that this Budget has added. A checkpoint reserves at most as much again, so a program that
	// makes one call reserves nothing.
	promised uint64
}

// Update returns today's allowance. If the callback "change" is not nil, Update first calls it on the allowance, and
// stores the result unless the callback returns an error.
func (b *Budget) Update(ctx context.Context, change func(*Allowance) error) (Allowance, error) {
	return b.update(ctx, change, false)
}

// SetLimits stores the limits, even if the stored ones are corrupt. It also moves a stored day that is in the future to
// today, with the amount that was promised on it.
func (b *Budget) SetLimits(ctx context.Context, l Limits) error {
	_, err := b.update(ctx, func(a *Allowance) error {
		if b.inherited.Day != "" && l != b.inherited.Limits {
			return fmt.Errorf("the limits are stored in %s, which is read-only; change them where it is writable", b.ReadOnly)
		}
		a.Limits, a.Day = l, min(a.Day, dayOf(time.Now()))
		return nil
	}, true)
	return err
}

func (b *Budget) update(ctx context.Context, change func(*Allowance) error, setsLimits bool) (Allowance, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sinceBoot == nil {
		b.sinceBoot, b.boot = bootclock.Now, bootclock.Now().ID
	}
	if err := b.inherit(); err != nil {
		return Allowance{}, err
	}
	if err := b.record.Lock(ctx, b.Dir, budgetName); err != nil {
		return Allowance{}, err
	}
	defer b.record.Unlock()
	a, checkpoint, err := b.load()
	if err != nil && (!setsLimits || !errors.Is(err, errLimitsLost)) {
		return Allowance{}, err
	}
	a.renew(time.Now(), b.sinceBoot)
	var refusal error
	if change != nil {
		changed := a
		refusal = change(&changed)
		if refusal == nil {
			err = b.store(changed, checkpoint)
			b.promised += changed.Promised - min(changed.Promised, a.Promised)
			return changed, err
		}
	}
	return a, errors.Join(refusal, b.store(a, checkpoint))
}

// inherit rereads the read-only directory, whose limits can be changed through another mount or by another user.
func (b *Budget) inherit() (err error) {
	if b.ReadOnly == "" {
		return nil
	}
	var r Record[Allowance]
	if err := r.read(b.ReadOnly.path(budgetName)); err != nil {
		return err
	}
	b.inherited, _, err = restore(b.ReadOnly, &r, b.boot)
	return err
}

// load returns the stored allowance, and the last checkpoint apart from its Promised.
func (b *Budget) load() (a, checkpoint Allowance, err error) {
	a, checkpoint = b.record.Value, b.record.Value
	if b.record.condition != intact || a.Boot != b.boot {
		a, checkpoint, err = restore(b.Dir, &b.record, b.boot)
	} else if time.Since(b.checkedAt) >= checkInterval {
		b.checkedAt = time.Now()
		if !b.Dir.hasCheckpoint() {
			checkpoint = Allowance{} // store recreates the file
		}
	}
	switch {
	case b.inherited.Day != "" && a.Day == "":
		a = b.inherited
	case b.inherited.Day != "":
		a.Limits = b.inherited.Limits
	case a.Day == "":
		a.Limits = Limits{PerCall: 10, PerDay: 1000}
	}
	a.Boot = b.boot
	return a, checkpoint, err
}

func (d Dir) hasCheckpoint() bool {
	_, err := os.Stat(d.path(checkpointName))
	return err == nil
}

// restore combines the checkpoint with a budget file that is missing, corrupt, from an earlier boot or from release 0.5.
// The result has no Day if the directory has no limits.
func restore(d Dir, budget *Record[Allowance], boot string) (a, checkpoint Allowance, err error) {
	hasCheckpoint := d.hasCheckpoint() // a checkpoint is never written empty
	var stored Record[Allowance]
	if err := stored.read(d.path(checkpointName)); err != nil {
		return a, checkpoint, err
	}
	a, checkpoint = stored.Value, stored.Value
	newer := budget.Value
	if a.Day == "" && newer.Day == "" && (hasCheckpoint || budget.condition == corrupt) {
		return a, checkpoint, fmt.Errorf(`%w in %s; set them again with "edgebft portal spending limit `+
			`--per-call N --per-day N"`, errLimitsLost, d)
	}
	if newer.Day == "" || a.Boot != boot { // the last promises may be missing from the budget file
		a.Promised = max(a.Promised, a.Reserved)
	}
	if a.Boot != boot {
		a.Boot, a.RenewAfter = boot, 0
	}
	if newer.Day != "" && (a.Day == "" || budget.condition == unchecked) {
		a.Limits = newer.Limits
	}
	if newer.Day > a.Day {
		a.Day, a.Promised, a.Reserved, a.RenewAfter = newer.Day, 0, 0, 0
	}
	if newer.Day == a.Day {
		a.Promised = max(a.Promised, newer.Promised)
	}
	return a, checkpoint, nil
}

// store writes an allowance. It first writes a new checkpoint, unless the last one covers the allowance.
func (b *Budget) store(a, checkpoint Allowance) error {
	checkpoint.Promised = a.Promised
	if a != checkpoint || a.Promised > a.Reserved {
		a.Reserved = a.Promised + min(b.promised, a.PerDay/reserveDivisor)
		r := Record[Allowance]{Value: a}
		if err := r.encode(); err != nil {
			return err
		}
		if err := disk.Replace(b.Dir.path(checkpointName), r.content); err != nil {
			return err
		}
	}
	if a == b.record.Value && b.record.condition == intact {
		return nil
	}
	b.record.Value = a
	if a.Limits != checkpoint.Limits { // release 0.5 reads only this file
		return b.record.Sync()
	}
	return b.record.Save()
}
