// SPDX-License-Identifier: Apache-2.0

package stories

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Story is one acceptance story.
type Story struct {
	Name    string
	Genesis *market.Genesis
	Steps   []Step
	// Check returns an error if the final state is wrong.
	Check func(*market.State) error
}

// Step is one transaction of a story.
type Step struct {
	Tx      []byte
	Want    market.Code
	Comment string
	// Answer, if set, marks the step as a read and checks its result.
	Answer func(result []byte) error
	// After, if set, checks the state right after the transaction. A caller can run this check only if it applies the
	// steps one by one.
	After func(*market.State) error
}

// Judge returns an error if result is not the step's expected result.
func (s *Step) Judge(result []byte) error {
	if s.Answer != nil {
		return s.Answer(result)
	}
	return checkEqual("result", market.CodeOf(result), s.Want)
}

// Run applies the story to a new state and returns that state. After each step it checks the result, Step.After and the
// invariants. At the end it calls Story.Check.
func (st *Story) Run(verify protocols.Verify) (*market.State, error) {
	s, err := market.New(st.Genesis)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", st.Name, err)
	}
	var m market.Monitor
	if err := errors.Join(market.Check(s), m.After(s)); err != nil {
		return nil, fmt.Errorf("%s: genesis: %w", st.Name, err)
	}
	for i, step := range st.Steps {
		err := errors.Join(step.Judge(s.Apply(step.Tx, verify)), market.Check(s), m.After(s))
		if err == nil && step.After != nil {
			err = step.After(s)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: step %d (%s): %w", st.Name, i, step.Comment, err)
		}
	}
	if err := st.Check(s); err != nil {
		return nil, fmt.Errorf("%s: at the end: %w", st.Name, err)
	}
	return s, nil
}

// All returns all stories, with their transactions signed by the given signature scheme.
func All(scheme protocols.AppScheme) ([]Story, error) {
	var out []Story
	for _, write := range []struct {
		name string
		fn   func(*builder)
	}{
		{"AC1", buildRegistrationStory},
		{"AC2", (*builder).addFirstPriceStory},
		{"AC3", buildSecondPriceStory},
		{"AC4", buildKeyWithheldStory},
		{"AC5", buildTokensPerHourStory},
		{"AC6", (*builder).addChannelStory},
		{"AC7", (*builder).addVotingStory},
		{"AC8", buildSamplingStory},
		{"AC9", buildAttestationStory},
		{"AC10", buildUptimeStory},
		{"bond", (*builder).addBondStory},
		{"batch", buildBatchStory},
		{"providers", buildProvidersStory},
		{"AC13", buildInterleavedStory},
		{"keys", buildKeysStory},
		{"owner", buildOwnerStory},
		{"bargain", buildPriceChangeStory},
		{"AC11", buildTariffsStory},
		{"AC12", buildColdChainStory},
		{"charging", buildChargingStory},
		{"energy", buildEnergyStory},
		{"cover", buildInsuranceStory},
		{"firmware", buildFirmwareStory},
	} {
		st, err := buildStory(scheme, write.name, write.fn)
		if err != nil {
			return nil, err
		}
		out = append(out, st)
	}
	return out, nil
}

// Named returns one story.
func Named(scheme protocols.AppScheme, name string) (Story, error) {
	all, err := All(scheme)
	if err != nil {
		return Story{}, err
	}
	names := make([]string, len(all))
	for i := range all {
		if all[i].Name == name {
			return all[i], nil
		}
		names[i] = all[i].Name
	}
	return Story{}, fmt.Errorf("no story %q%s; known are %s", name, protocols.Suggest(name, names), strings.Join(names, ", "))
}

// builder assembles a story. Each part of the story sets the field nowMS and adds transactions. The method build later
// sorts these by time and inserts the ticks, so that several parts can share a builder.
type builder struct {
	scheme           protocols.AppScheme
	genesis          market.Genesis
	nowMS            uint64
	steps            []timedStep
	finalChecks      []func(*market.State) error
	expectedTreasury uint64 // expected final balance of the treasury, summed over the story's parts
	expectedFees     uint64
	nextAccount      uint64 // handle of the next account
	err              error
}

type timedStep struct {
	at   uint64
	step Step
}

const (
	chainID      = 7
	replicaCount = 4
	maxFaults    = 1
)

// seed derives a private key from a name.
func seed(name string) [32]byte { return sha256.Sum256([]byte("story/" + name)) }

func repeatedByteID(b byte) (id market.ID) {
	for i := range id {
		id[i] = b
	}
	return id
}

func hashOf(name string) market.Hash { return sha256.Sum256([]byte(name)) }

func buildStory(scheme protocols.AppScheme, name string, write func(*builder)) (Story, error) {
	b := &builder{scheme: scheme, nextAccount: 1001}
	b.genesis = market.Genesis{Chain: chainID, F: maxFaults, AdminQuorum: 1, FirstAccount: 100_000}
	for r := range uint64(replicaCount) {
		b.genesis.Replicas = append(b.genesis.Replicas, r+1)
		b.genesis.Accounts = append(b.genesis.Accounts, market.GenesisAccount{ID: r + 1, Key: scheme.Public(replicaSeed(r))})
	}
	b.setParam(market.WMin, 0)
	b.setParam(market.SMin, 0)
	write(b)
	if b.err != nil {
		return Story{}, fmt.Errorf("story %s: %w", name, b.err)
	}
	return b.build(name)
}

func replicaSeed(r uint64) [32]byte { return seed(fmt.Sprintf("replica-%d", r)) }

// build sorts the steps by time and inserts the ticks.
func (b *builder) build(name string) (Story, error) {
	genesis := b.genesis
	checks := append(slices.Clone(b.finalChecks), func(s *market.State) error {
		return errors.Join(checkEqual("KITTY", s.Pot(market.Kitty), b.expectedTreasury), checkEqual("FEES", s.Pot(market.Fees), b.expectedFees))
	})
	st := Story{Name: name, Genesis: &genesis, Check: func(s *market.State) error {
		for _, check := range checks {
			if err := check(s); err != nil {
				return err
			}
		}
		return nil
	}}
	slices.SortStableFunc(b.steps, func(x, y timedStep) int {
		switch {
		case x.at < y.at:
			return -1
		case x.at > y.at:
			return 1
		}
		return 0
	})
	now, tick := uint64(0), uint64(0)
	for _, l := range b.steps {
		if l.at > now {
			now = l.at
			tick++
			reports := make([]market.ClockReport, 0, 2*maxFaults+1)
			for r := range uint64(2*maxFaults + 1) {
				reports = append(reports, market.SignClock(b.scheme, replicaSeed(r), chainID, uint16(r), tick, now))
			}
			op, err := market.NewClockTick(chainID, tick, reports)
			if err != nil {
				return Story{}, err
			}
			st.Steps = append(st.Steps, Step{Tx: op, Comment: fmt.Sprintf("tick to %d", now)})
		}
		if l.step.Tx == nil { // a state check, which is attached to the previous transaction
			last := &st.Steps[len(st.Steps)-1]
			last.After = combineChecks(last.After, l.step.After)
			continue
		}
		st.Steps = append(st.Steps, l.step)
	}
	return st, nil
}

func combineChecks(a, b func(*market.State) error) func(*market.State) error {
	if a == nil {
		return b
	}
	return func(s *market.State) error { return errors.Join(a(s), b(s)) }
}

func (b *builder) setParam(p market.Param, v uint64) {
	b.genesis.Params = append(b.genesis.Params, market.GenesisParam{Key: p, Value: v})
}

// addAccount adds a genesis account with the next handle.
func (b *builder) addAccount(name string, balance uint64, edit ...func(*market.GenesisAccount)) *market.Wallet {
	w := &market.Wallet{Scheme: b.scheme, Chain: chainID, Account: b.nextAccount, Seed: seed(name)}
	b.nextAccount++
	a := market.GenesisAccount{ID: w.Account, Key: b.scheme.Public(w.Seed), Balance: balance}
	for _, e := range edit {
		e(&a)
	}
	b.genesis.Accounts = append(b.genesis.Accounts, a)
	return w
}

func withRoles(r uint16) func(*market.GenesisAccount) {
	return func(a *market.GenesisAccount) { a.Roles |= r }
}

func withOrg(o uint32) func(*market.GenesisAccount) {
	return func(a *market.GenesisAccount) { a.Org = o }
}

// addTx adds a transaction at the current time and returns its wire form.
func (b *builder) addTx(comment string, w *market.Wallet, p market.Payload, want market.Code, co ...market.Signer) []byte {
	op, err := w.Tx(p, co...)
	if err != nil {
		b.err = errors.Join(b.err, err)
		return nil
	}
	if want.Refused() {
		w.Nonce--
	}
	b.addRawTx(comment, op, want)
	return op
}

func (b *builder) addRawTx(comment string, op []byte, want market.Code) {
	b.steps = append(b.steps, timedStep{b.nowMS, Step{Tx: op, Want: want, Comment: comment}})
}

// addRead adds an ordered read.
func (b *builder) addRead(comment string, query []byte, answer func([]byte) error) {
	b.steps = append(b.steps, timedStep{b.nowMS, Step{Tx: market.NewRead(query), Comment: comment, Answer: answer}})
}

// checkNow adds a state check at this point of the story.
func (b *builder) checkNow(check func(*market.State) error) {
	b.steps = append(b.steps, timedStep{b.nowMS, Step{After: check}})
}

func (b *builder) checkAtEnd(check func(*market.State) error) {
	b.finalChecks = append(b.finalChecks, check)
}

// checkEqual returns an error if the two values differ. The argument "what" is the value's name in the error message.
func checkEqual[T comparable](what string, got, expected T) error {
	if got != expected {
		return fmt.Errorf("%s is %v, want %v", what, got, expected)
	}
	return nil
}

// checkBalance checks a wallet's balance.
func checkBalance(s *market.State, w *market.Wallet, expected uint64) error {
	a, ok := s.Account(w.Account)
	if !ok {
		return fmt.Errorf("account %d is missing", w.Account)
	}
	return checkEqual(fmt.Sprintf("balance of %d", w.Account), a.Balance, expected)
}

// expectBalances adds a check of the final balances. Its arguments are pairs of a wallet and an amount.
func (b *builder) expectBalances(pairs ...any) {
	b.checkAtEnd(func(s *market.State) error {
		for i := 0; i+1 < len(pairs); i += 2 {
			if err := checkBalance(s, pairs[i].(*market.Wallet), uint64(pairs[i+1].(int))); err != nil {
				return err
			}
		}
		return nil
	})
}
