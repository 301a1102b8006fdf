// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"math"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// Param is the key of a replicated parameter. Keys below 0x100 follow the order of the specification's parameter table.
// Keys from 0x100 on were added by this project.
type Param uint16

// Parameters. Times are in ms, rates in basis points.
//
// Some parameters do not affect the outcome of any transaction. TickPeriod (before version 6), GrantTerm (under version
// 1), DefaultHystBps, ChannelSettleMS and ChannelDepositFactor are client defaults, replicated so that all clients
// share them. SecondAuditBps belongs to a feature that is not implemented.
const (
	TickPeriod Param = iota + 1
	ExpiryBatch
	BeaconEpoch
	MarketFeeBps
	MinimumFee
	NoRevealBps
	BondOwnerBps
	Cascade
	KeyMS
	WMin
	EnglishWindow
	EnglishExtension
	EnglishCap
	EnglishIncrementBps
	BatchMax
	OpenObjects
	GrantTerm
	SlashBps
	RepInit
	RepGainDivisor
	RepLossThirds
	KittyBps
	KittyMin
	DefaultHystBps
	CooldownEpochs
	SecondAuditBps
	PanelSize
	SampleC
	VoterStake
	StakeRef
	CommitTenths
	RevealTenths
	FinalTenths
	ChannelSettleMS
	ChannelDepositFactor
	SMin
	TUnbond
	TRetain
	ReadingDrift
	EVDispute
	QueryLimit

	lastSpecParam = QueryLimit

	// QMode selects which votes count as equal. If it is 0, both the verdict and the quality score must match. If it is
	// 1, only the verdict must match.
	QMode Param = 0x100
)

// Parameters of version 2 of the rules. Under version 1 they are unknown.
const (
	// RulesVersion is the version of the rules that a ledger uses. Genesis sets it, and a Committee may raise it.
	RulesVersion Param = QMode + 1 + iota
	// ReadingsKept is the number of recent readings that the ledger retains per device.
	ReadingsKept
	// AuctionMS is the maximum duration of an auction's bidding, including the payment windows in bond mode.
	AuctionMS
	// RekeyMS is the period in which an account can object to a key change that a registrar has requested for it.
	RekeyMS
)

// Parameters of version 4 of the rules.
const (
	// Tier is 2 if the ledger accepts the transactions of tier 2, and 1 otherwise. For a ledger created with version 4,
	// the default is 2. For a ledger upgraded to version 4, Tier stays 1 until the administrators set it to 2. Only a
	// genesis can set Tier to 1.
	Tier Param = RekeyMS + 1 + iota
	// ReserveMS is the maximum duration of a connector's reservation.
	ReserveMS
	// SessionMS is how long charging may take.
	SessionMS
	// SlotWh is the maximum energy of one order, and the maximum imbalance that is billed. It bounds the gain of a
	// dishonest meter or seller in one slot.
	SlotWh
)

// Parameters of version 5 of the rules.
const (
	// HoldPrice is the price of occupying a device, connector or parcel, per started hour.
	HoldPrice Param = SlotWh + 1 + iota
	// EscrowMS is the maximum lifetime of a shipment's escrow.
	EscrowMS
)

// Parameters of version 6 of the rules.
const (
	// MaxTickMS limits how far one tick advances ledger time. The effective limit is at least twice TickPeriod. The
	// rest of a longer gap counts as an outage, during which ledger time stands still. If MaxTickMS is 0, ledger time
	// follows the wall clock.
	MaxTickMS Param = EscrowMS + 1 + iota
	// IdleTickMS bounds ClockTick.IdleMS.
	IdleTickMS
)

// Parameters of version 8 of the rules.
const (
	// StateBudget bounds the state, in bytes that approximate its memory. It is 0 if the ledger has no budget, and only a
	// genesis can set it to 0.
	StateBudget Param = IdleTickMS + 1 + iota
	// MinRetain is the time after an object's end in which the object is not pruned to make room.
	MinRetain
	lastParam = MinRetain
)

const maxRulesVersion = budgetRulesVersion

// MaxRules returns the highest version of the rules that this release supports.
func MaxRules() uint8 { return maxRulesVersion }

// LatestRules is the highest version of the rules in release 0.2.
//
// Deprecated: A released constant keeps its value. Use MaxRules.
const LatestRules = 4

type paramRow struct {
	key                    Param
	name                   string
	defaultValue, min, max uint64
}

const dayMS = 86_400_000

// maxPanelSize is the maximum number of voters that judge one epoch of a service.
const maxPanelSize = 64

var paramTable = []paramRow{
	{TickPeriod, "tick_period_ms", 1000, 1, math.MaxUint32},
	{ExpiryBatch, "k_exp", 256, 1, 1 << 20},
	{BeaconEpoch, "beacon_epoch_ms", 60_000, 1, math.MaxUint64},
	{MarketFeeBps, "market_fee_bps", 0, 0, 10_000},
	{MinimumFee, "minimum_fee", 0, 0, math.MaxUint32},
	{NoRevealBps, "noreveal_bps", 1000, 0, 10_000},
	{BondOwnerBps, "bond_owner_bps", 5000, 0, 10_000},
	{Cascade, "cascade", 3, 1, math.MaxUint8},
	{KeyMS, "key_ms", 3_600_000, 0, math.MaxUint64},
	{WMin, "w_min_ms", 60_000, 0, math.MaxUint64},
	{EnglishWindow, "english_window_ms", 10_000, 0, math.MaxUint64},
	{EnglishExtension, "english_extension_ms", 10_000, 0, math.MaxUint64},
	{EnglishCap, "english_cap", 60, 0, math.MaxUint16},
	{EnglishIncrementBps, "english_increment_bps", 100, 0, 10_000},
	{BatchMax, "batch_max", 256, 1, MaxBatch},
	{OpenObjects, "open_objects", 1024, 1, math.MaxUint32},
	{GrantTerm, "grant_term_ms", 30 * dayMS, 0, math.MaxUint64},
	{SlashBps, "slash_bps", 2000, 0, 10_000},
	{RepInit, "rep_init", 5000, 0, maxRating},
	{RepGainDivisor, "rep_gain_divisor", 32, 1, math.MaxUint16},
	{RepLossThirds, "rep_loss_thirds", 2, 0, 3},
	{KittyBps, "kitty_bps", 1000, 0, 10_000},
	{KittyMin, "kitty_min", 1, 0, math.MaxUint64},
	{DefaultHystBps, "hyst_bps", 1000, 0, math.MaxUint16},
	{CooldownEpochs, "cooldown_epochs", 1, 0, math.MaxUint32},
	{SecondAuditBps, "second_audit_bps", 500, 0, 10_000},
	{PanelSize, "panel_size", 5, 1, maxPanelSize},
	{SampleC, "sample_c", 0, 0, math.MaxUint16},
	{VoterStake, "voter_stake", 50, 0, math.MaxUint64},
	{StakeRef, "stake_ref", 5000, 1, math.MaxUint64},
	{CommitTenths, "commit_tenths", 7, 1, 1000},
	{RevealTenths, "reveal_tenths", 2, 1, 1000},
	{FinalTenths, "final_tenths", 10, 1, 1000},
	{ChannelSettleMS, "channel_settle_ms", 2 * dayMS, 0, math.MaxUint64},
	{ChannelDepositFactor, "channel_deposit_factor", 10, 1, math.MaxUint32},
	{SMin, "s_min_ms", 3_600_000, 0, math.MaxUint64},
	{TUnbond, "t_unbond_ms", dayMS, 0, math.MaxUint64},
	{TRetain, "t_retain_ms", 30 * dayMS, 0, math.MaxUint64},
	{ReadingDrift, "reading_drift_ms", 5000, 0, math.MaxUint64},
	{EVDispute, "ev_dispute_ms", dayMS, 0, math.MaxUint64},
	{QueryLimit, "query_limit", 500, 1, 500},
	{QMode, "q_mode", 0, 0, 1},
	{RulesVersion, "rules_version", 1, 1, maxRulesVersion},
	{ReadingsKept, "readings_kept", 60, 0, maxReadings},
	{AuctionMS, "auction_ms", 7 * dayMS, 1, math.MaxUint64},
	{RekeyMS, "rekey_ms", 7 * dayMS, 1, math.MaxUint64},
	{Tier, "tier", 1, 1, 2},
	{ReserveMS, "reserve_ms", hourMS, 1, math.MaxUint64},
	{SessionMS, "session_ms", dayMS, 1, math.MaxUint64},
	{SlotWh, "slot_wh", 25_000, 1, math.MaxUint32},
	{HoldPrice, "hold_price", 1, 0, math.MaxUint32},
	{EscrowMS, "escrow_ms", 90 * dayMS, 1, math.MaxUint64},
	{MaxTickMS, "max_tick_ms", 2000, 0, math.MaxUint64},
	{IdleTickMS, "idle_tick_ms", 0, 0, math.MaxUint64},
	{StateBudget, "state_budget", 0, 0, math.MaxUint64},
	{MinRetain, "min_retain_ms", 15 * minuteMS, 1, math.MaxUint64},
}

// Params returns the parameter keys of all versions of the rules, in ascending order.
func Params() []Param {
	out := make([]Param, len(paramTable))
	for i := range paramTable {
		out[i] = paramTable[i].key
	}
	return out
}

func (p Param) row() *paramRow {
	if p >= 1 && p <= lastSpecParam {
		return &paramTable[p-1]
	}
	if p >= QMode && p <= lastParam {
		return &paramTable[p.tableIndex()]
	}
	return nil
}

// Since returns the version of the rules that introduced the parameter.
func (p Param) Since() uint64 {
	switch {
	case p >= StateBudget:
		return budgetRulesVersion
	case p > EscrowMS:
		return rulesV6
	case p >= HoldPrice:
		return rulesV5
	case p >= Tier:
		return 4
	case p > QMode:
		return 2
	}
	return 1
}

// tableIndex is the parameter's index in paramTable; the key must be known.
func (p Param) tableIndex() int {
	if p >= QMode {
		return int(lastSpecParam) + int(p-QMode)
	}
	return int(p) - 1
}

// String returns the parameter's name in scenario files.
func (p Param) String() string {
	if r := p.row(); r != nil {
		return r.name
	}
	return fmt.Sprintf("Param(%d)", uint16(p))
}

// Default returns the value that applies unless the genesis or a ParamSet overrides it. It returns 0 for an unknown
// key.
func (p Param) Default() uint64 {
	if r := p.row(); r != nil {
		return r.defaultValue
	}
	return 0
}

// Bounds returns the minimum and maximum allowed value, or 0 and 0 for an unknown key.
func (p Param) Bounds() (low, high uint64) {
	if r := p.row(); r != nil {
		return r.min, r.max
	}
	return 0, 0
}

// Check reports whether v is allowed for the parameter.
func (p Param) Check(v uint64) error {
	r := p.row()
	if r == nil {
		return fmt.Errorf("parameter key %d is unknown; 1 to %d and %d to %d are known", uint16(p), lastSpecParam, uint16(QMode), uint16(lastParam))
	}
	if v < r.min || v > r.max {
		return fmt.Errorf("parameter %s = %d, allowed %d to %d", r.name, v, r.min, r.max)
	}
	if p == StateBudget && v != 0 && v < minStateBudget {
		return fmt.Errorf("parameter %s = %d, but it counts bytes and must be at least %d", r.name, v, minStateBudget)
	}
	return nil
}

// ParamNamed finds a parameter by its name in scenario files.
func ParamNamed(name string) (Param, error) {
	names := make([]string, 0, len(paramTable))
	for i := range paramTable {
		if paramTable[i].name == name {
			return paramTable[i].key, nil
		}
		names = append(names, paramTable[i].name)
	}
	return 0, fmt.Errorf("no parameter %q%s; known are %s", name, protocols.Suggest(name, names), strings.Join(names, ", "))
}
