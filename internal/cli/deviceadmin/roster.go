// SPDX-License-Identifier: Apache-2.0

package deviceadmin

import (
	"cmp"
	"encoding/hex"
	"fmt"

	"github.com/edgebft/edgebft/internal/contract/device"
)

// Device is an enrolled or revoked device key.
type Device struct {
	Name    string `json:"name"`
	Key     string `json:"key"` // in hexadecimal
	Revoked bool   `json:"revoked"`
}

// Roster is the operator's copy of the list of devices. The replicas accept any approved entry, so Roster's methods
// check the operator's input for mistakes.
type Roster struct {
	// Devices is in the order of enrolment.
	Devices []*Device

	byKey  map[device.Key]*Device
	byName map[string][]device.Key
}

func (r *Roster) add(entries []device.Entry) {
	if r.byKey == nil {
		r.byKey, r.byName = make(map[device.Key]*Device), make(map[string][]device.Key)
	}
	for _, e := range entries {
		if r.byKey[e.Key] == nil {
			r.byKey[e.Key] = &Device{Name: e.Name, Key: hex.EncodeToString(e.Key[:])}
			r.Devices, r.byName[e.Name] = append(r.Devices, r.byKey[e.Key]), append(r.byName[e.Name], e.Key)
		}
		r.byKey[e.Key].Revoked = e.Name == ""
	}
}

// CountNew returns the number of entries that have not taken effect yet.
func (r *Roster) CountNew(entries []device.Entry) (n int) {
	for _, e := range entries {
		if d := r.byKey[e.Key]; d == nil || e.Name == "" && !d.Revoked {
			n++
		}
	}
	return n
}

// Enrolments returns the entries that enrol all rows, or an error for the first row that cannot be enrolled.
func (r *Roster) Enrolments(rows []Row) (entries []device.Entry, err error) {
	var earlier Roster
	for _, row := range rows {
		key, err := parseKey(row.Key)
		if !device.ValidName(row.Name) {
			err = fmt.Errorf(`%.80q is not a valid device name; use 1 to %d ASCII letters, digits and ".:_-", `+
				"beginning with a letter or digit", row.Name, device.MaxName)
		}
		e := device.Entry{Key: key, Name: row.Name}
		if conflict := earlier.checkConflict(e); err == nil && conflict != nil {
			err = fmt.Errorf("an earlier row has the name %s or its key; give each device its own name and key", e.Name)
		}
		if err = cmp.Or(err, r.checkConflict(e)); err != nil {
			return nil, row.wrapWithPosition(err)
		}
		if earlier.byKey[key] == nil {
			earlier.add([]device.Entry{e})
			entries = append(entries, e)
		}
	}
	return entries, nil
}

func (r *Roster) checkConflict(e device.Entry) error {
	if d := r.byKey[e.Key]; d != nil && d.Revoked {
		return fmt.Errorf("the key %s is revoked, which is permanent; generate a new key", d.Key)
	} else if d != nil && d.Name != e.Name {
		return fmt.Errorf("the key %s belongs to %s; generate a new key", d.Key, d.Name)
	}
	for _, key := range r.byName[e.Name] {
		if key != e.Key && !r.byKey[key].Revoked {
			return fmt.Errorf("%s has the key %x; revoke that key first, or choose another name", e.Name, key)
		}
	}
	return nil
}

// Revocations returns the entries that revoke the key in each row. A row without a key revokes all keys of the named
// device.
func (r *Roster) Revocations(rows []Row) (entries []device.Entry, err error) {
	listed := make(map[device.Key]bool)
	for _, row := range rows {
		keys := r.byName[row.Name]
		if row.Key != "" {
			key, err := parseKey(row.Key)
			if d := r.byKey[key]; err == nil && d == nil {
				err = fmt.Errorf("the key %x is not enrolled; see edgebft cluster device list", key)
			} else if err == nil && row.Name != "" && row.Name != d.Name {
				err = fmt.Errorf("the key %x belongs to %s, not to %.80q", key, d.Name, row.Name)
			}
			if keys = []device.Key{key}; err != nil {
				return nil, row.wrapWithPosition(err)
			}
		} else if len(keys) == 0 || row.Name == "" {
			return nil, row.wrapWithPosition(fmt.Errorf("%.80q is not an enrolled device; see edgebft cluster device list", row.Name))
		}
		for _, key := range keys {
			if !listed[key] {
				listed[key], entries = true, append(entries, device.Entry{Key: key})
			}
		}
	}
	return entries, nil
}
