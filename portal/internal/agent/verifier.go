// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Verifier measures the resolution, delay and uptime of a device's camera services, and reports on each epoch. An
// account with the auditor role reports uptime, samples and attested results; one with the voter role votes.
type Verifier struct {
	User
	Device market.ID
	// Mechanism, if set, restricts the verifier to services with that mechanism.
	Mechanism market.Mechanism
	// TEEBroker is the private key that certifies the simulated enclave; nil means Key.
	TEEBroker *[32]byte
	// State is the file that stores the measurements of unsettled epochs.
	State  string
	Logger *slog.Logger
	// OnReport, if set, is called for each report or revealed vote that the ledger accepts.
	OnReport func(Verification)
}

// Verification is a Verifier's result for an epoch.
type Verification struct {
	Service   market.ID
	Epoch     uint32
	Provider  uint64
	Mechanism market.Mechanism
	Findings
}

const (
	probeMS = 1000
	// idlePoll is the time between two searches for a service, whose first epoch starts one epoch after its posting.
	idlePoll = 4 * time.Second
	// saveProbesMS bounds the measurements that a crash loses.
	saveProbesMS = 30_000
)

// verifier is a running Verifier.
type verifier struct {
	*Verifier
	*party
	mechanisms []market.Mechanism
	brokerKey  [32]byte
	records    *book[observation]
	saved      uint64
	streams    map[id]*frameStream
	listeners  sync.WaitGroup
}

func (s *service) mechanism() market.Mechanism {
	return market.Mechanism(1 + slices.Index([]string{"sampling", "voting", "tee", "uptime"}, s.Mechanism))
}

// Run verifies until ctx ends.
func (v *Verifier) Run(ctx context.Context) error {
	w, err := v.start(ctx)
	if err != nil {
		return quiet(ctx, err)
	}
	w.log.Info("verifying the owner's camera services", "device", fmt.Sprintf("%x", w.device), "owner", w.owner)
	ctx, cancel := context.WithCancel(ctx)
	err = again(ctx, probeMS*time.Millisecond, func() error {
		if err := w.step(ctx); err != nil || len(w.streams) > 0 {
			return err
		}
		return rest(ctx, idlePoll)
	})
	cancel()
	w.listeners.Wait()
	return errors.Join(err, w.records.write(), w.records.close())
}

func (v *Verifier) start(ctx context.Context) (w *verifier, err error) {
	if v.State == "" {
		return nil, errors.New("the verifier needs a file for its measurements: set --state")
	}
	w = &verifier{Verifier: v, brokerKey: v.Key, streams: make(map[id]*frameStream)}
	if w.party, err = newParty(ctx, v.Portal, v.Key, v.Device, "", orSilent(v.Logger)); err != nil {
		return nil, err
	}
	w.cameras = true
	if err := w.chooseMechanisms(ctx); err != nil {
		return nil, err
	}
	if w.records, err = openBook[observation](v.State, "the measurements", "--state"); err != nil {
		return nil, err
	}
	if list := w.records.list; len(list) > 0 && list[0].Device != id(v.Device) {
		err = fmt.Errorf("%s holds measurements of device %x; choose another file with --state", v.State, list[0].Device)
		return nil, errors.Join(err, w.records.close())
	}
	return w, nil
}

// chooseMechanisms determines the mechanisms that the account may serve.
func (w *verifier) chooseMechanisms(ctx context.Context) error {
	broker := w.self
	if w.TEEBroker != nil {
		w.brokerKey = *w.TEEBroker
		a, err := w.client.Account(ctx, w.brokerKey)
		if err == nil {
			broker, err = w.read(ctx, a.Number)
		}
		if err != nil {
			return fmt.Errorf("--tee-broker: %w", err)
		}
	}
	audits, attests := slices.Contains(w.self.Roles, "auditor"), slices.Contains(broker.Roles, "teeBroker")
	for m, may := range map[market.Mechanism]bool{
		market.Uptime: audits, market.Sampling: audits, market.TEE: audits && attests,
		market.Voting: slices.Contains(w.self.Roles, "voter"),
	} {
		if may && (w.Mechanism == 0 || w.Mechanism == m) {
			w.mechanisms = append(w.mechanisms, m)
		}
	}
	switch owner, err := w.read(ctx, w.owner); {
	case err != nil:
		return err
	case !attests && (w.TEEBroker != nil || w.Mechanism == market.TEE):
		return errors.New("attested results need --tee-broker, the key of a genesis account with the role tee_broker")
	case len(w.mechanisms) == 0:
		return fmt.Errorf("account %d lacks the role: voting needs voter, and the other methods need auditor; "+
			"ask a registrar for such an account", w.account.Number)
	case owner.Org == w.self.Org:
		return fmt.Errorf("account %d belongs to organisation %d like the device's owner: use an independent account",
			w.account.Number, owner.Org)
	}
	stake, err := param(ctx, w.client, market.VoterStake)
	if slices.Contains(w.mechanisms, market.Voting) && w.self.FreeStake < max(stake, 1) {
		w.log.Warn(`too little free stake to be drawn as a voter; run "portal stake deposit"`,
			"free", w.self.FreeStake, "required", max(stake, 1))
	}
	return err
}

// step probes each service once, and reports on the epochs that have ended.
func (w *verifier) step(ctx context.Context) error {
	list, _, err := w.services(ctx)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(s service) bool {
		return !slices.Contains(w.mechanisms, s.mechanism()) || s.Auditor != 0 && s.Auditor != w.account.Number
	})
	w.track(ctx, list)
	ledger, err := w.look(ctx)
	if err != nil {
		w.log.Debug("cannot read ledger time", "error", err)
		return nil
	}
	now := ledger.Time + ledger.Behind
	for i := range list {
		w.observe(&list[i], now)
	}
	for i := 0; i < len(w.records.list); {
		o, done := &w.records.list[i], true
		if at := slices.IndexFunc(list, func(s service) bool { return s.Service == o.Service }); at >= 0 {
			if done, err = w.conclude(ctx, &list[at], o, ledger.Time); err != nil {
				return err
			}
		}
		if done {
			w.records.list = slices.Delete(w.records.list, i, i+1)
		} else {
			i++
		}
	}
	if len(w.records.list) == 0 || now < w.saved+saveProbesMS {
		return nil
	}
	w.saved = now
	return w.records.write()
}

// track keeps one subscription for each service in the list.
func (w *verifier) track(ctx context.Context, list []service) {
	for key, x := range w.streams {
		if !slices.ContainsFunc(list, func(s service) bool { return s.Service == key }) {
			x.stop()
			delete(w.streams, key)
		}
	}
	for i := range list {
		if key := list[i].Service; w.streams[key] == nil {
			ctx, stop := context.WithCancel(ctx)
			x := &frameStream{stop: stop}
			w.streams[key] = x
			w.listeners.Add(1)
			go func() {
				defer w.listeners.Done()
				x.listen(ctx, w.party, market.ID(key))
			}()
		}
	}
}

// observe adds a probe to the record of the active provider.
func (w *verifier) observe(s *service, now uint64) {
	x := w.streams[s.Service]
	elapsed := now - min(now, x.lastProbe)
	x.lastProbe = now
	if x.wasInterrupted() { // the silence before it may have been this verifier's own
		w.records.list = slices.DeleteFunc(w.records.list, func(o observation) bool {
			return o.Service == s.Service && o.silent && !o.Sealed
		})
	}
	f, ok := x.current(s, now)
	from, to := s.begins(s.Epoch), s.begins(s.Epoch+1)
	if !ok || s.Active == 0 || s.Epoch == s.Epochs || now >= to {
		return
	}
	const maxElapsed = 3 * probeMS
	if f == nil && elapsed > maxElapsed { // this process or the portal stalled, so frames may still be queued
		return
	}
	i := slices.IndexFunc(w.records.list, func(o observation) bool {
		return o.Service == s.Service && o.Epoch == s.Epoch && o.Provider == s.Active
	})
	if i < 0 {
		if s.LastSwitch == s.Epoch && s.Epoch > 0 {
			from = min(max(from, x.selected), now)
		}
		i = len(w.records.list)
		w.records.list = append(w.records.list, observation{
			Device: id(w.device), Service: s.Service, Epoch: s.Epoch, Provider: s.Active, TurnMS: to - from,
		})
	}
	if o := &w.records.list[i]; !o.Sealed {
		o.ObservedMS += min(elapsed, maxElapsed)
		o.probe(s, feed.Resolution(w.device, market.Hash(s.SpecHash)), f)
	}
}
