// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// maxAssignments is the maximum number of services that one verifier measures.
	maxAssignments = 64
	// enrolRetryDelayMS is the delay before a rejected enrolment is retried. Each attempt costs a fee.
	enrolRetryDelayMS = 60_000
	// maxRevealWait is the longest time that a voter waits during shutdown for the window in which it can reveal a vote.
	maxRevealWait = 15 * time.Second
)

// candidateService caches what a verifier has looked up about a service.
type candidateService struct {
	camera              serviceCamera // zero for a hired camera
	lacksCamera         bool          // the portal has not returned the camera yet
	independentOfClient bool          // the verifier and the client belong to different organisations
	loggedDeclineReason string        // the reason that was logged last
	enrolAfter          uint64
	voterNeededAt       uint64 // the ledger time at which the service needs voters; see sortByVoterUrgency
	hasOffer            bool   // the result of the last lookup of the service's offers
	nextOfferLookupAt   uint64
}

type serviceCamera struct {
	Device     id
	Resolution uint16
}

// discoverServices returns the camera services that this account may verify, with their resolutions. If the account has
// stake in a service, that service is included even if its camera is unknown. The voter can then still reveal its vote,
// abstain and leave.
func (w *verifier) discoverServices(ctx context.Context) (found []service, err error) {
	list, _, err := w.fetchServices(ctx)
	if err != nil {
		return nil, err
	}
	hints, cancel := w.withUnprovedReadTimeout(ctx)
	defer cancel()
	known, clients := make(map[id]*candidateService), make(accountCache)
	for _, s := range list {
		if !slices.Contains(w.mechanisms, s.mechanism()) || s.Auditor != 0 && s.Auditor != w.account.Number {
			continue
		}
		c := w.candidates[s.Service]
		if c == nil {
			if c, err = w.lookUpCandidate(ctx, &s, clients); err != nil {
				return nil, err
			}
		}
		if c.lacksCamera {
			err := getWithRetry(hints, w.client, fmt.Sprintf("/v1/services/%x/camera", s.Service), &c.camera)
			c.lacksCamera = err != nil && !isNotFound(err)
		}
		if known[s.Service] = c; !s.Hire {
			s.Resolution = c.camera.Resolution
		}
		if c.independentOfClient && s.Resolution != 0 || w.hasStake(&s) {
			found = append(found, s)
		}
	}
	w.candidates = known
	return found, nil
}

func (w *verifier) lookUpCandidate(ctx context.Context, s *service, clients accountCache) (*candidateService, error) {
	client, err := clients.read(ctx, w.party, s.Client)
	c := &candidateService{independentOfClient: client.Org != w.accountRecord.Org}
	switch {
	case err != nil || s.Hire:
	case w.device != market.ID{}:
		c.camera = serviceCamera{id(w.device), s.Resolution}
	default:
		c.lacksCamera = true
	}
	return c, err
}

// hasStake reports whether the verifier has a bond or a sealed vote in a service.
func (w *verifier) hasStake(s *service) bool {
	return s.isOnRoster(w.account.Number) ||
		slices.ContainsFunc(w.observations.list, func(o observation) bool { return o.Service == s.Service && o.Sealed })
}

// isCommittedTo reports whether the verifier is already committed to a service: it is enrolled, is measuring, or has
// stored measurements. The verifier's limits do not apply to such a service.
func (w *verifier) isCommittedTo(s *service) bool {
	return s.isOnRoster(w.account.Number) || s.Quorum == 0 && w.assignments[s.Service] != nil ||
		slices.ContainsFunc(w.observations.list, func(o observation) bool { return o.Service == s.Service })
}

// canStartVerifying reports whether the verifier could start working for a service. If the service enrols voters, the
// verifier must be able to enrol. Any other service must have an active provider to measure.
func (w *verifier) canStartVerifying(s *service) bool {
	if s.Quorum != 0 {
		sold := s.Resolution == 0 || w.deviceOwner != 0 && s.Client != w.deviceOwner
		return !sold && !s.isEnrolled(w.account.Number) && s.hasNextEpoch()
	}
	return !w.isCommittedTo(s) && s.Active != 0
}

// chooseServices returns the services to verify, and enrols where that is required.
func (w *verifier) chooseServices(ctx context.Context, list []service) (chosen []service, err error) {
	chosen = slices.DeleteFunc(slices.Clone(list), func(s service) bool { return !w.isCommittedTo(&s) })
	w.sortByVoterUrgency(ctx, list)
	w.justLeftService, w.funds = false, nil
	for i := range list {
		s, c := &list[i], w.candidates[list[i].Service]
		if !w.canStartVerifying(s) || w.elapsedMS() < c.enrolAfter || w.justLeftService && s.Quorum != 0 {
			continue
		}
		reason := w.declineReason(s, len(chosen))
		if reason == "" && s.mechanism() == market.Voting {
			if reason, err = w.enrol(ctx, s, chosen); err != nil {
				return nil, err
			}
		}
		if reason == "" && !w.isCommittedTo(s) {
			chosen = append(chosen, *s)
		} else if reason != "" && reason != c.loggedDeclineReason {
			w.log.Warn("not verifying: "+reason, "service", fmt.Sprintf("%x", s.Service))
		}
		c.loggedDeclineReason = reason
	}
	return chosen, nil
}

// declineReason returns why the verifier declines a service's terms, or "".
func (w *verifier) declineReason(s *service, assigned int) string {
	// Up to 2*Quorum voters share the service's fee, and each voter sends two transactions.
	switch cost := uint64(w.account.Fee()) * max(4*uint64(s.Quorum), 1); {
	case s.PanelFee < cost && s.postedSinceVersion7() && w.usesForeignDevices:
		return fmt.Sprintf("the fee of %d does not cover the verifiers' transaction fees of %d", s.PanelFee, cost)
	case s.PanelFee < w.MinFee:
		return fmt.Sprintf("the fee of %d is below --min-fee %d", s.PanelFee, w.MinFee)
	case assigned >= maxAssignments:
		return fmt.Sprintf("a verifier measures at most %d services", maxAssignments)
	// With a tight limit on frame delay, correct voters would reach different verdicts and lose stake.
	case s.mechanism() == market.Voting:
		return cmp.Or(s.unverifiableReason(), s.delayDeclineReason(w.MinDelay))
	}
	return s.unverifiableReason()
}

// voterFunds holds the ledger's values that decide whether a voter can afford another service.
type voterFunds struct {
	account
	stakePerVote uint64
}

// readFunds reads the voter's funds once per step, however many services wait for voters, and again after an enrolment.
func (w *verifier) readFunds(ctx context.Context) (*voterFunds, error) {
	if w.funds != nil {
		return w.funds, nil
	}
	stake, err := fetchParam(ctx, w.client, market.VoterStake)
	if err != nil {
		return nil, err
	}
	self, err := w.readAccount(ctx, w.account.Number)
	if err != nil {
		return nil, err
	}
	w.funds = &voterFunds{self, stake}
	return w.funds, nil
}

// enrol checks that the voter has enough stake for one more service, and enrols if the service requires enrolment. It
// returns the reason for declining the service, or "".
func (w *verifier) enrol(ctx context.Context, s *service, chosen []service) (reason string, err error) {
	votes := uint64(1)
	for i := range chosen {
		if chosen[i].mechanism() == market.Voting && chosen[i].Service != s.Service {
			votes++
		}
	}
	c := w.candidates[s.Service]
	c.enrolAfter = w.elapsedMS() + uint64(idlePollInterval.Milliseconds())
	self, err := w.readFunds(ctx)
	if err != nil {
		return "", err
	}
	stake := self.stakePerVote
	perService := saturatingMul(stake, 2) // a bond and a vote
	if limit := cmp.Or(w.MaxStake, saturatingMul(perService, defaultStakeMultiple)); saturatingMul(perService, votes) > limit {
		return fmt.Sprintf("another stake of %d would exceed --max-stake %d", perService, limit),
			w.leaveLeastUrgentService(ctx, s, chosen)
	}
	if s.Quorum == 0 {
		return "", nil
	}
	// A voter that cannot pay for its transactions loses stake. After the enrolment, each service needs a commitment, a
	// reveal, the counting of the votes, and the departure.
	if need := uint64(w.account.Fee()) * (1 + 4*votes); self.Balance < need {
		return feeShortage(need, self.Balance), nil
	}
	if need := saturatingMul(stake, votes+1); self.FreeStake < need {
		return fmt.Sprintf(`the bond and the votes need %d of free stake; run "portal stake deposit"`, need),
			w.leaveLeastUrgentService(ctx, s, chosen)
	}
	log := w.log.With("service", fmt.Sprintf("%x", s.Service))
	w.funds = nil
	if _, err := w.account.Send(ctx, &market.VoterEnrol{Service: market.ID(s.Service)}); err != nil {
		c.enrolAfter = w.elapsedMS() + enrolRetryDelayMS
		return "the ledger rejected the enrolment: " + err.Error(), logRejection(loggerOrDiscard(nil), "", err)
	}
	log.Info("enrolled as a voter", "bond", stake)
	return "", nil
}

// leaveAllServices withdraws the verifier from all services in which it is enrolled, because an enrolled voter that
// does not vote can lose its bond. It runs after ctx has ended.
func (w *verifier) leaveAllServices(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	list, err := w.discoverServices(ctx)
	defer w.revealPendingVotes(ctx, list)
	for i := 0; err == nil && i < len(list); i++ {
		if list[i].isEnrolled(w.account.Number) {
			if err = w.abstain(ctx, &list[i], w.ledgerTimeNow()); err == nil {
				_, err = w.account.Send(ctx, &market.VoterLeave{Service: market.ID(list[i].Service)})
			}
		}
	}
	if err != nil {
		w.log.Warn(`cannot give up the seats; restart, or run "portal service leave"`, "error", err)
	}
}

// revealPendingVotes reveals the sealed votes whose windows open soon. It runs after ctx has ended.
func (w *verifier) revealPendingVotes(ctx context.Context, list []service) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxRevealWait+5*time.Second)
	defer cancel()
	limit := w.ledgerTimeNow() + uint64(maxRevealWait.Milliseconds())
	for first, waiting := true, true; waiting && (first || ctxtime.Sleep(ctx, time.Second) == nil); first = false {
		waiting = false
		w.observations.list = slices.DeleteFunc(w.observations.list, func(o observation) (done bool) {
			i := slices.IndexFunc(list, func(s service) bool { return s.Service == o.Service })
			if i < 0 || !o.Sealed {
				return false
			}
			if opens, err := w.commitWindowEnd(ctx, &list[i], o.Epoch); err != nil || opens > limit {
				return false
			}
			ledger, err := w.fetchStatus(ctx)
			if err == nil {
				done, err = w.reportIfEpochEnded(ctx, &list[i], &o, ledger.Time)
			}
			waiting = waiting || err == nil && !done
			return err == nil && done
		})
		if first && waiting {
			w.log.Info("waiting to reveal a vote before stopping", "at_most", maxRevealWait)
		}
	}
	if slices.ContainsFunc(w.observations.list, func(o observation) bool { return o.Sealed }) {
		w.log.Warn("a sealed vote loses its stake unless the verifier restarts in time to reveal it")
	}
}

// trackCameras keeps a subscription to the current camera of each service in the list.
func (w *verifier) trackCameras(ctx context.Context, list []service) error {
	maps.DeleteFunc(w.assignments, func(key id, a *assignment) bool {
		ended := !slices.ContainsFunc(list, func(s service) bool { return s.Service == key })
		if ended {
			a.unsubscribe()
		}
		return ended
	})
	for i := range list {
		s := &list[i]
		a := cmp.Or(w.assignments[s.Service], new(assignment))
		if w.assignments[s.Service] = a; a.provider == s.Active && a.selectionEpoch == s.LastSwitch {
			continue
		}
		camera := w.candidates[s.Service].camera.Device
		if s.Hire && s.Active != 0 {
			o, err := w.fetchOffer(ctx, s, s.Active)
			if err != nil {
				return err
			}
			camera = o.Device
		}
		a.provider, a.selectionEpoch, a.selectedAt = s.Active, s.LastSwitch, w.elapsedMS()
		if a.unsubscribe(); s.Active != 0 && s.Resolution != 0 {
			x := &frameStream{camera: market.ID(camera), service: market.ID(s.Service), elapsedMS: w.elapsedMS}
			inspector := newFrameInspector()
			a.stream, a.inspector = x, inspector
			x.stop = w.spawn(ctx, func(ctx context.Context) {
				w.spawn(ctx, func(ctx context.Context) { inspector.run(ctx, &w.decoder) })
				x.follow(ctx, w.party)
			})
		}
	}
	w.trackBrokers(ctx)
	return nil
}

func (a *assignment) unsubscribe() {
	if a.stream != nil {
		a.stream.stop()
		a.stream, a.inspector = nil, nil
	}
}

// trackBrokers keeps a heartbeat for each broker that a stream uses.
func (w *verifier) trackBrokers(ctx context.Context) {
	used := make(map[brokerInfo]bool)
	for _, a := range w.assignments {
		if x := a.stream; x != nil {
			x.update(func() { used[x.broker] = true })
		}
	}
	for at, b := range w.brokerWatches {
		// A stream that is still looking up its broker may need this heartbeat. Only those of the verifier's own brokers
		// are kept, because a stranger can make one lookup fail forever while it moves another camera between brokers.
		mayBeNeeded := used[brokerInfo{}] && w.ownBrokers.contains(at)
		if !used[at] && !mayBeNeeded {
			b.stop()
			delete(w.brokerWatches, at)
		}
	}
	for at := range used {
		if w.brokerWatches[at] == nil && at != (brokerInfo{}) {
			h := newHeartbeat(w.elapsedMS)
			// Backdate the last heartbeat, because the frame stream may have stalled before this monitoring began.
			h.lastBeatAt -= min(h.lastBeatAt, maxObservedMSPerProbe)
			watch := func(ctx context.Context) { h.watchBroker(ctx, at.address, w.restrictDial(ctx, at, nil)) }
			w.brokerWatches[at] = &brokerWatch{h, w.spawn(ctx, watch)}
		}
	}
}
