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

// What the names of settings begin with that are no options of the protocol. Records have them from version Seated on.
const (
	appPrefix    = "app."
	memberPrefix = "member."
)

// AppSetting is the name in a record of a setting for the application.
func AppSetting(name string) string { return appPrefix + name }

// MemberSetting is the name in a record of something that the application knows about a member. The setting leaves with the member.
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

// options returns the settings that are for the protocol.
func (r *Record) options() map[string]int64 {
	set := make(map[string]int64, len(r.Settings))
	for _, s := range r.Settings {
		if r.Version < Seated || !strings.HasPrefix(s.Name, appPrefix) && !strings.HasPrefix(s.Name, memberPrefix) {
			set[s.Name] = s.Value
		}
	}
	return set
}

// checkBlockLength rejects a record that changes the block length. A snapshot contains the unfinished block, so the next
// epoch could not read its first state. founding holds the options of the first epoch.
func (x *system) checkBlockLength(founding protocols.Options, old, next *Record) error {
	const name = "block"
	before, wasSet := old.Setting(name)
	after, isSet := next.Setting(name)
	if !slices.ContainsFunc(x.entry.Options, func(o protocols.Option) bool { return o.Name == name }) {
		return nil
	}
	if isSet && !wasSet {
		before = int64(founding.Int(name))
	} else if wasSet && !isSet {
		after = int64(founding.Int(name))
	}
	if before == after || before == 0 && smr.StateBlock(uint64(after), x.entry.Finality == protocols.Speculative) == 0 {
		return nil
	}
	return fmt.Errorf("the option block cannot change from %d to %d, because the stored state depends on it; "+
		"create a cluster with options.block=%[2]d", before, after)
}
