// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/internal/frameimage"
	"github.com/edgebft/edgebft/workloads/market"
)

// Verifier measures the resolution, delay and uptime of camera services, and reports on each epoch. An account with the
// auditor role submits uptime reports, sampling reports and attested verdicts. An account with the voter role enrols in
// services and votes.
type Verifier struct {
	User
	// Device, if set, restricts the verifier to the services that the device's owner posts for this device.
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
	// MaxStake limits the total stake that is locked in enrolment bonds and votes. If it is 0, the limit is enough for
	// five services.
	MaxStake uint64
	// MinFee is the lowest acceptable fee per epoch. A voter also declines services that require a frame delay below
	// MinDelay (default: 500 ms).
	MinFee   uint64
	MinDelay time.Duration
	// KeepSeats keeps a voter enrolled when Run returns. The voter may then lose its bonds, unless the program is
	// restarted at once.
	KeepSeats bool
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
	probeIntervalMS = 1000
	// idlePollInterval is how often an idle verifier searches for new services. That is often enough, because a service
	// starts one epoch after it is posted.
	idlePollInterval = 4 * time.Second
	// observationSaveIntervalMS is how often the measurements are saved. It bounds the measurements that a crash loses.
	observationSaveIntervalMS = 30_000
)

// verifier is the state of a running Verifier.
type verifier struct {
	*Verifier
	*party
	mechanisms   []market.Mechanism
	teeBrokerKey [32]byte
	observations *persistentList[observation]
	savedAt      uint64

	candidates  map[id]*candidateService
	assignments map[id]*assignment
	idle        bool // the last step found no service
	// justLeftService is true if the voter left a service in this step. The next step can then enrol in another service.
	justLeftService bool
	funds           *voterFunds // see readFunds

	elapsedMS        func() uint64 // monotonic clock in ms
	processHeartbeat *heartbeat
	brokerWatches    map[brokerInfo]*brokerWatch

	decoder frameimage.Decoder

	// spawn runs a subscription, an inspector or a heartbeat in a goroutine that belongs to the wait group verifier.tasks.
	spawn func(context.Context, func(context.Context)) context.CancelFunc
	tasks sync.WaitGroup
}

func (s *service) mechanism() market.Mechanism {
	return market.Mechanism(1 + slices.Index([]string{"sampling", "voting", "tee", "uptime"}, s.Mechanism))
}

// Run verifies until ctx ends.
func (v *Verifier) Run(ctx context.Context) error {
	w, err := v.start(ctx)
	if err != nil {
		return ignoreCancellation(ctx, err)
	}
	w.log.Info("verifying camera services", "account", w.account.Number)
	ctx, cancel := context.WithCancel(ctx)
	w.spawn(ctx, w.processHeartbeat.watchProcess)
	err = repeatEvery(ctx, probeIntervalMS*time.Millisecond, func() error {
		if err := w.step(ctx); err != nil || !w.idle {
			return err
		}
		return ctxtime.Sleep(ctx, idlePollInterval)
	})
	cancel()
	w.tasks.Wait()
	if !v.KeepSeats && slices.Contains(w.mechanisms, market.Voting) {
		w.leaveAllServices(ctx)
	}
	return errors.Join(err, w.observations.write(), w.observations.close())
}

func (v *Verifier) start(ctx context.Context) (w *verifier, err error) {
	if v.State == "" {
		return nil, errors.New("the verifier needs a file for its measurements: set --state")
	}
	w = &verifier{
		Verifier: v, teeBrokerKey: v.Key, assignments: make(map[id]*assignment),
		brokerWatches: make(map[brokerInfo]*brokerWatch),
	}
	w.spawn = func(ctx context.Context, run func(context.Context)) context.CancelFunc {
		return runInBackground(ctx, &w.tasks, run)
	}
	if w.party, err = newParty(ctx, v.Portal, v.Key, v.Device, "", loggerOrDiscard(v.Logger)); err != nil {
		return nil, err
	}
	w.servesCameras, w.usesForeignDevices, w.elapsedMS = true, v.Device == market.ID{}, newStopwatch()
	w.processHeartbeat = newHeartbeat(w.elapsedMS)
	if err := w.chooseMechanisms(ctx); err != nil {
		return nil, err
	}
	if slices.Contains(w.mechanisms, market.Voting) {
		w.followsAfterDeviceSale = w.hasStake
	}
	if w.observations, err = openPersistentList[observation](v.State, "the measurements", "--state"); err != nil {
		return nil, err
	}
	if list := w.observations.list; len(list) > 0 && v.Device != (market.ID{}) && list[0].Device != id(v.Device) {
		err = fmt.Errorf("%s holds measurements of device %x; choose another file with --state", v.State, list[0].Device)
		return nil, errors.Join(err, w.observations.close())
	}
	return w, nil
}

// chooseMechanisms determines the mechanisms that the account may serve.
func (w *verifier) chooseMechanisms(ctx context.Context) error {
	broker := w.accountRecord
	if w.TEEBroker != nil {
		w.teeBrokerKey = *w.TEEBroker
		a, err := w.client.Account(ctx, w.teeBrokerKey)
		if err == nil {
			broker, err = w.readAccount(ctx, a.Number)
		}
		if err != nil {
			return fmt.Errorf("--tee-broker: %w", err)
		}
	}
	audits, attests := slices.Contains(w.accountRecord.Roles, "auditor"), slices.Contains(broker.Roles, "teeBroker")
	for m, may := range map[market.Mechanism]bool{
		market.Uptime: audits, market.Sampling: audits, market.TEE: audits && attests,
		market.Voting: slices.Contains(w.accountRecord.Roles, "voter"),
	} {
		if may && (w.Mechanism == 0 || w.Mechanism == m) {
			w.mechanisms = append(w.mechanisms, m)
		}
	}
	switch owner, err := w.readAccount(ctx, cmp.Or(w.deviceOwner, w.account.Number)); {
	case err != nil:
		return err
	case !attests && (w.TEEBroker != nil || w.Mechanism == market.TEE):
		return errors.New("attested results need --tee-broker, the key of a genesis account with the role tee_broker")
	case len(w.mechanisms) == 0:
		return fmt.Errorf("account %d lacks the role: voting needs voter, and the other methods need auditor; "+
			"ask a registrar for such an account", w.account.Number)
	case w.deviceOwner != 0 && owner.Org == w.accountRecord.Org:
		return fmt.Errorf("account %d belongs to organisation %d like the device's owner: use an independent account",
			w.account.Number, owner.Org)
	}
	stake, err := fetchParam(ctx, w.client, market.VoterStake)
	if slices.Contains(w.mechanisms, market.Voting) && w.accountRecord.FreeStake < max(stake, 1) {
		w.log.Warn(`too little free stake to vote; run "portal stake deposit"`,
			"free", w.accountRecord.FreeStake, "required", max(stake, 1))
	}
	return err
}

// step probes each service once, and sends reports for the epochs that have ended.
func (w *verifier) step(ctx context.Context) error {
	list, err := w.discoverServices(ctx)
	w.recordDecodedProbes()
	w.idle = len(list) == 0
	if err == nil {
		list, err = w.chooseServices(ctx, list)
	}
	if err == nil {
		err = w.trackCameras(ctx, list)
	}
	if err != nil {
		return err
	}
	ledger, err := w.fetchStatus(ctx)
	if err != nil {
		w.log.Debug("cannot read ledger time", "error", err)
		return nil
	}
	for i := range list {
		w.recheckCamera(ctx, &list[i])
		w.observe(&list[i], ledger.Time+ledger.Behind)
	}
	for i := 0; i < len(w.observations.list); {
		o, done := &w.observations.list[i], true
		if at := slices.IndexFunc(list, func(s service) bool { return s.Service == o.Service }); at >= 0 {
			if done, err = w.reportIfEpochEnded(ctx, &list[at], o, ledger.Time); err != nil {
				return err
			}
		}
		if done {
			w.observations.list = slices.Delete(w.observations.list, i, i+1)
		} else {
			i++
		}
	}
	for i := range list {
		if s, a := &list[i], w.assignments[list[i].Service]; a.nextAbstentionEpoch < s.Epoch {
			if err := w.abstain(ctx, s, ledger.Time); err != nil {
				return err
			}
			a.nextAbstentionEpoch = s.Epoch
		}
	}
	now := w.elapsedMS()
	if len(w.observations.list) == 0 || now < w.savedAt+observationSaveIntervalMS {
		return nil
	}
	w.savedAt = now
	return w.observations.write()
}
