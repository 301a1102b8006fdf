// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Name prefixes of the settings that are not protocol options. Such settings require cluster version [Seated] or later.
const (
	appPrefix    = "app."
	memberPrefix = "member."
)

// AppSetting returns the name under which a record stores an application setting.
func AppSetting(name string) string { return appPrefix + name }

// MemberSetting returns the name under which a record stores an application setting for one member. The setting is
// removed with the member.
func MemberSetting(id protocols.NodeID, name string) string {
	return memberPrefix + strconv.Itoa(int(id)) + "." + name
}

// OfMember is the inverse of MemberSetting; ok is false for other settings.
func (s Setting) OfMember() (id protocols.NodeID, name string, ok bool) {
	rest, ok := strings.CutPrefix(s.Name, memberPrefix)
	number, name, _ := strings.Cut(rest, ".")
	n, err := strconv.ParseInt(number, 10, 32)
	return protocols.NodeID(n), name, ok && err == nil
}

// Setting returns the value of a setting.
func (r *Record) Setting(name string) (value int64, ok bool) {
	if i := slices.IndexFunc(r.Settings, func(s Setting) bool { return s.Name == name }); i >= 0 {
		return r.Settings[i].Value, true
	}
	return 0, false
}

// protocolOptions returns the settings that are for the protocol.
func (r *Record) protocolOptions() map[string]int64 {
	set := make(map[string]int64, len(r.Settings))
	for _, s := range r.Settings {
		if r.Version < Seated || !strings.HasPrefix(s.Name, appPrefix) && !strings.HasPrefix(s.Name, memberPrefix) {
			set[s.Name] = s.Value
		}
	}
	return set
}

const blockOption = "block"

func (x *system) hasBlocks() bool {
	return slices.ContainsFunc(x.entry.Options, func(o protocols.Option) bool { return o.Name == blockOption })
}

// blockLength returns the block length in the record's epoch. founding holds the options of the first epoch.
func (r *Record) blockLength(founding protocols.Options) uint64 {
	if value, ok := r.Setting(blockOption); ok {
		return uint64(value)
	}
	return uint64(founding.Int(blockOption))
}

// checkBlockLength rejects a change of the block length if some member might be unable to convert its state. From
// versionAnyBlockLength onwards, any positive length is allowed: all members convert their state, and block readers
// catch up by a state transfer. A speculative protocol that began without blocks may also enable blocks and disable
// them again.
func (x *system) checkBlockLength(founding protocols.Options, old, next *Record) error {
	_, wasSet := old.Setting(blockOption)
	if _, isSet := next.Setting(blockOption); !x.hasBlocks() || !wasSet && !isSet {
		return nil
	}
	before, after := old.blockLength(founding), next.blockLength(founding)
	if before == after || after > 0 && old.Version >= versionAnyBlockLength {
		return nil
	}
	optional := x.entry.Finality == protocols.Speculative && founding.Int(blockOption) == 0
	// Blocks cannot be disabled once the application has been migrated, because a migration cannot be reversed.
	migrated := x.opt.Application != nil && x.opt.Application(old) != nil
	switch {
	case after == 0 && (!optional || migrated):
		return fmt.Errorf("the option block cannot change from %d to 0, because readers may depend on the blocks", before)
	case !optional || before > 0 && after > 0:
		return fmt.Errorf("the option block cannot change from %d to %d below cluster version %d; upgrade the cluster",
			before, after, versionAnyBlockLength)
	// Older releases would not convert their state.
	case smr.StateBlock(after, true) > 0 && old.Version < versionSpeculativeBlocks:
		return fmt.Errorf("enabling blocks of %d requests needs cluster version %d; upgrade the cluster",
			after, versionSpeculativeBlocks)
	}
	return nil
}
