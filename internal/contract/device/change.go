// SPDX-License-Identifier: Apache-2.0

package device

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// MaxName is the maximum length of a device's name, in bytes.
	MaxName = 64
	// MaxEntries is the maximum number of entries in a Change.
	MaxEntries = 1024

	changePrefix = "\x00edgebft/devices/change"
	changeDomain = "edgebft device change 1\n"
	approvalSize = len(Key{}) + ed25519.SignatureSize
)

// Entry is one item of a [Change]. It enrols a device key under a name, or revokes the key if Name is empty. Its
// encoding is Key, the length of Name in one byte, and Name.
type Entry struct {
	Key  Key
	Name string
}

// ValidName reports whether a name has 1 to MaxName characters, starts with an ASCII letter or digit, and consists only
// of ASCII letters, digits and ".:_-". Applications can therefore put a valid name into keys and commands without
// escaping.
func ValidName(name string) bool {
	for i, c := range []byte(name) {
		alphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		if !alphanumeric && (i == 0 || c != '.' && c != ':' && c != '_' && c != '-') {
			return false
		}
	}
	return name != "" && len(name) <= MaxName
}

// AppendEntries encodes entries.
func AppendEntries(b []byte, entries ...Entry) []byte {
	for _, e := range entries {
		b = append(append(append(b, e.Key[:]...), byte(len(e.Name))), e.Name...)
	}
	return b
}

func decodeEntries(b []byte) (entries []Entry, ok bool) {
	const header = len(Key{}) + 1
	for len(b) >= header {
		end := header + int(b[header-1])
		if end > len(b) || end > header && !ValidName(string(b[header:end])) {
			break
		}
		entries, b = append(entries, Entry{Key(b), string(b[header:end])}), b[end:]
	}
	return entries, len(b) == 0
}

// Approval is an administrator's signature of ChangeMessage.
type Approval struct {
	Administrator Key
	Signature     [ed25519.SignatureSize]byte
}

// Change enrols and revokes keys. Its encoding is changePrefix, the number of approvals in one byte, the approvals and
// the entries.
type Change struct {
	Approvals []Approval
	Entries   []Entry
}

// ChangeMessage returns the bytes that administrators sign.
func ChangeMessage(cluster uint64, entries []Entry) []byte {
	digest := sha256.Sum256(AppendEntries(nil, entries...))
	return append(binary.BigEndian.AppendUint64([]byte(changeDomain), cluster), digest[:]...)
}

// IsChange reports whether op has the prefix of a Change.
func IsChange(op []byte) bool { return bytes.HasPrefix(op, []byte(changePrefix)) }

// Encode returns the change as an operation.
func (c *Change) Encode() []byte {
	b := append([]byte(changePrefix), byte(len(c.Approvals)))
	for _, a := range c.Approvals {
		b = append(append(b, a.Administrator[:]...), a.Signature[:]...)
	}
	return AppendEntries(b, c.Entries...)
}

// DecodeChange returns nil unless op is a well-formed change.
func DecodeChange(op []byte) *Change {
	b, ok := bytes.CutPrefix(op, []byte(changePrefix))
	if !ok || len(b) == 0 || len(b) <= int(b[0])*approvalSize {
		return nil
	}
	c, b := &Change{Approvals: make([]Approval, b[0])}, b[1:]
	for i := range c.Approvals {
		c.Approvals[i], b = Approval{Key(b), [ed25519.SignatureSize]byte(b[len(Key{}):])}, b[approvalSize:]
	}
	if c.Entries, ok = decodeEntries(b); !ok || len(c.Entries) > MaxEntries {
		return nil
	}
	return c
}

// Approves reports whether a change has enough approvals, all of them valid and from different administrators.
func (a *Authority) Approves(c *Change, verify protocols.Verify) bool {
	message, signed := ChangeMessage(a.Cluster, c.Entries), make([]bool, len(a.Administrators))
	for _, x := range c.Approvals {
		i := slices.Index(a.Administrators, x.Administrator)
		if i < 0 || signed[i] ||
			!verify(protocols.SigCheck{Key: x.Administrator, Message: message, Signature: x.Signature[:]}) {
			return false
		}
		signed[i] = true
	}
	return len(c.Approvals) >= max(a.Approvals, 1)
}
