// SPDX-License-Identifier: Apache-2.0

package enrol

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

const (
	// MaxRevokedLeaves is the maximum number of revoked leaf followers that an epoch record can list.
	MaxRevokedLeaves = 1024
	// DefaultRound is the length of a gossip round if neither the epoch record nor the cluster's initial configuration
	// sets a length.
	DefaultRound = 2 * time.Second
	// MinRound and MaxRound bound the duration of a gossip round.
	MinRound, MaxRound = 50 * time.Millisecond, time.Minute
	// LANRound is the default round length for relays on one LAN. With this length, a block takes at most three seconds
	// to reach all relays.
	LANRound = 500 * time.Millisecond
	// MaxAdaptiveRound is the maximum length to which a gossip round can grow by default. It allows a one-way delay of
	// 400 ms.
	MaxAdaptiveRound = 8 * time.Second
)

var (
	relayPrefix  = epoch.AppSetting("relay.")
	leafPrefix   = epoch.AppSetting("leaf.")
	roundSetting = epoch.AppSetting("relays.round")
	// adaptiveSetting allows the gossip round length to grow. It takes effect only if it has the same value as
	// roundSetting. Earlier releases update only roundSetting, so a round length that they set stays fixed.
	adaptiveSetting = epoch.AppSetting("relays.adaptive")
)

// Relay is an enrolled relay.
type Relay struct {
	Slot               int
	Address            string
	TLS, Verify, Agree protocols.Digest
	// Since is the epoch in which the relay was last enrolled. Misbehaviour proved in earlier epochs does not count
	// against the relay.
	Since uint64
}

// Set describes the followers of an epoch. Relays and RevokedLeaves are in ascending order.
type Set struct {
	Relays []Relay
	// Round is the minimum length of a gossip round. MaxRound is the length to which a round can grow, or 0 if the length
	// is fixed.
	Round, MaxRound time.Duration
	RevokedLeaves   []protocols.NodeID
}

// Relay returns the relay in a slot, or nil.
func (s Set) Relay(slot int) *Relay {
	if i := slices.IndexFunc(s.Relays, func(r Relay) bool { return r.Slot == slot }); i >= 0 {
		return &s.Relays[i]
	}
	return nil
}

// At returns the followers in the epoch of r, by applying r's settings to the cluster's initial set. r may be nil.
// Malformed settings are ignored.
func At(founding Set, r *epoch.Record) Set {
	var c Change
	if r != nil {
		for _, s := range r.Settings {
			c.applySetting(s)
		}
	}
	set := Set{Round: cmp.Or(c.Round, founding.Round, DefaultRound)}
	if c.Round == 0 {
		set.MaxRound = founding.MaxRound
	} else if round, _ := r.Setting(adaptiveSetting); round == int64(c.Round) {
		set.MaxRound = MaxAdaptiveRound
	}
	for _, relay := range slices.Concat(c.Enrol, founding.Relays) {
		if set.Relay(relay.Slot) == nil && !slices.Contains(c.RevokeRelays, relay.Slot) {
			set.Relays = append(set.Relays, relay)
		}
	}
	slices.SortFunc(set.Relays, func(a, b Relay) int { return a.Slot - b.Slot })
	set.RevokedLeaves = slices.Concat(founding.RevokedLeaves, c.RevokeLeaves)
	slices.Sort(set.RevokedLeaves)
	return set
}

// Change alters the followers in one reconfiguration.
type Change struct {
	// Enrol lists the relays to enrol. Each replaces any relay in its slot. Their field Since is ignored.
	Enrol        []Relay
	RevokeRelays []int
	RevokeLeaves []protocols.NodeID
	// PruneLeaves lists revoked leaves whose revocations can be deleted, because their certificates are no longer
	// accepted anyway.
	PruneLeaves []protocols.NodeID
	// Round is the new length of a gossip round, or 0 to keep the current length.
	Round time.Duration
	// Adaptive lets the gossip round grow beyond Round if the measured network delay requires it.
	Adaptive bool
}

// Plan adds the change to p, the reconfiguration plan for the epoch that follows the record r.
func (c *Change) Plan(p *epoch.Plan, r *epoch.Record) {
	set := func(name string) {
		p.Settings = append(p.Settings, epoch.Setting{Name: name, Value: int64(r.Epoch + 1)})
	}
	setSlot := func(slot int, suffix string) {
		name := relayPrefix + strconv.Itoa(slot)
		for _, s := range r.Settings {
			if s.Name == name || strings.HasPrefix(s.Name, name+".") {
				p.Unset = append(p.Unset, s.Name)
			}
		}
		set(name + suffix)
	}
	for _, x := range c.Enrol {
		setSlot(x.Slot, fmt.Sprintf(".%x.%x.%x.%s", x.TLS[:], x.Verify[:], x.Agree[:], x.Address))
	}
	for _, slot := range c.RevokeRelays {
		setSlot(slot, "")
	}
	for _, id := range c.RevokeLeaves {
		set(leafPrefix + strconv.Itoa(int(id)))
	}
	for _, id := range c.PruneLeaves {
		p.Unset = append(p.Unset, leafPrefix+strconv.Itoa(int(id)))
	}
	if c.Round != 0 {
		p.Settings = append(p.Settings, epoch.Setting{Name: roundSetting, Value: int64(c.Round)})
		if c.Adaptive {
			p.Settings = append(p.Settings, epoch.Setting{Name: adaptiveSetting, Value: int64(c.Round)})
		} else if _, ok := r.Setting(adaptiveSetting); ok {
			p.Unset = append(p.Unset, adaptiveSetting)
		}
	}
}

// applySetting parses one setting of an epoch record, and adds the change that it describes to c.
func (c *Change) applySetting(s epoch.Setting) {
	if round := time.Duration(s.Value); s.Name == roundSetting && round >= MinRound && round <= MaxRound {
		c.Round = round
	} else if rest, ok := strings.CutPrefix(s.Name, leafPrefix); ok {
		if id, ok := parseCanonicalInt(rest); ok && IsLeaf(protocols.NodeID(id)) {
			c.RevokeLeaves = append(c.RevokeLeaves, protocols.NodeID(id))
		}
	} else if rest, ok := strings.CutPrefix(s.Name, relayPrefix); ok {
		c.readRelay(strings.SplitN(rest, ".", 5), uint64(s.Value))
	}
}

func (c *Change) readRelay(parts []string, since uint64) {
	switch slot, ok := parseCanonicalInt(parts[0]); {
	case !ok || slot >= MaxRelays:
	case len(parts) == 1:
		c.RevokeRelays = append(c.RevokeRelays, slot)
	case len(parts) == 5:
		r := Relay{Slot: slot, Address: parts[4], Since: since}
		for i, key := range []*protocols.Digest{&r.TLS, &r.Verify, &r.Agree} {
			b, err := hex.DecodeString(parts[i+1])
			if err != nil || len(b) != len(key) {
				return
			}
			copy(key[:], b)
		}
		c.Enrol = append(c.Enrol, r)
	}
}

// parseCanonicalInt parses a decimal number and rejects leading zeros, so that a follower cannot appear under two
// setting names.
func parseCanonicalInt(text string) (int, bool) {
	n, err := strconv.ParseUint(text, 10, 31)
	return int(n), err == nil && strconv.FormatUint(n, 10) == text
}

// Describe explains a setting to an administrator. It returns "" for settings that At ignores.
func Describe(s epoch.Setting) string {
	var c Change
	switch c.applySetting(s); {
	case c.Enrol != nil:
		r := c.Enrol[0]
		return fmt.Sprintf("relay-%d is enrolled at %q with the key %x", r.Slot, r.Address, r.Verify[:])
	case c.RevokeRelays != nil:
		return Name(RelayID(c.RevokeRelays[0])) + " is revoked"
	case c.RevokeLeaves != nil:
		return Name(c.RevokeLeaves[0]) + " is revoked"
	case c.Round != 0:
		return fmt.Sprintf("relays gossip in rounds of %v", c.Round)
	case s.Name == adaptiveSetting:
		return fmt.Sprintf("rounds of %v grow up to %v on slow links", time.Duration(s.Value), MaxAdaptiveRound)
	}
	return ""
}
