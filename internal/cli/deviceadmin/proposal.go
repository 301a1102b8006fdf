// SPDX-License-Identifier: Apache-2.0

package deviceadmin

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/symlink"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/contract/device"
)

const (
	// ProposalFile is the name of the file that holds a [Proposal].
	ProposalFile          = cluster.DeviceProposalFile
	proposalSchemaVersion = 1
)

// HexKey is a public key that is written as hexadecimal text.
type HexKey device.Key

// MarshalText implements encoding.TextMarshaler.
func (k HexKey) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, k[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *HexKey) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(k) {
		return fmt.Errorf("%.70q is not a valid key", text)
	}
	*k = HexKey(b)
	return nil
}

// Proposal is a list of device enrolments or revocations, with the administrators' approvals collected so far. It
// contains no private key.
type Proposal struct {
	Schema         int             `json:"schema"`
	Cluster        uint64          `json:"cluster,string"`
	Administrators []HexKey        `json:"administrators"`
	Approvals      int             `json:"approvals"`
	Devices        []proposedEntry `json:"devices"`
	// Signatures maps each approving administrator to their signatures, one for each batch of device.MaxEntries
	// devices.
	Signatures map[HexKey][][]byte `json:"signatures"`
}

type proposedEntry struct {
	Key  HexKey `json:"key"`
	Name string `json:"name,omitempty"`
}

func newProposal(a *device.Authority, entries []device.Entry) *Proposal {
	p := &Proposal{Schema: proposalSchemaVersion, Cluster: a.Cluster, Approvals: a.Approvals, Signatures: map[HexKey][][]byte{}}
	for _, key := range a.Administrators {
		p.Administrators = append(p.Administrators, HexKey(key))
	}
	for _, e := range entries {
		p.Devices = append(p.Devices, proposedEntry{e.Key, e.Name})
	}
	return p
}

// ReadProposal reads a proposal and verifies its signatures.
func ReadProposal(path string) (*Proposal, error) {
	data, err := bounded.ReadFile(path, bounded.Large)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	p := new(Proposal)
	if err = json.Unmarshal(bytes.TrimPrefix(data, []byte("\ufeff")), p); err == nil {
		err = p.check()
	}
	if err != nil {
		return nil, exit.Errorf(exit.Usage, "%s is not a valid device proposal: %w; "+
			"remove it and rerun the command that created it", path, err)
	}
	return p, nil
}

func (p *Proposal) check() error {
	if p.Schema != proposalSchemaVersion {
		return fmt.Errorf("it has schema %d, but this program reads schema %d", p.Schema, proposalSchemaVersion)
	}
	if p.Signatures == nil {
		return errors.New("the field signatures is missing")
	}
	for _, d := range p.Devices {
		if d.Name != "" && !device.ValidName(d.Name) {
			return fmt.Errorf("%.80q is not a valid device name", d.Name)
		}
	}
	messages := p.messagesToSign()
	for key, signatures := range p.Signatures {
		if !slices.EqualFunc(messages, signatures, func(m, s []byte) bool { return ed25519.Verify(key[:], m, s) }) {
			return fmt.Errorf("%x has not signed these devices", key)
		}
	}
	return nil
}

// Write saves the proposal, and atomically replaces any existing file at path.
func (p *Proposal) Write(path string) error {
	path, err := symlink.Target(path)
	if err != nil {
		return err
	}
	data, _ := json.MarshalIndent(p, "", " ") // its types always encode
	return disk.ReplacePublic(path, append(data, '\n'))
}

// Entries returns the proposed entries.
func (p *Proposal) Entries() (entries []device.Entry) {
	for _, d := range p.Devices {
		entries = append(entries, device.Entry{Key: d.Key, Name: d.Name})
	}
	return entries
}

func (p *Proposal) messagesToSign() (list [][]byte) {
	for entries := range slices.Chunk(p.Entries(), device.MaxEntries) {
		list = append(list, device.ChangeMessage(p.Cluster, entries))
	}
	return list
}

// Sign adds an approval with the given private key. It returns false and adds nothing if the key is not an
// administrator's.
func (p *Proposal) Sign(seed [ed25519.SeedSize]byte) bool {
	private := ed25519.NewKeyFromSeed(seed[:])
	key := HexKey(private.Public().(ed25519.PublicKey))
	if !slices.Contains(p.Administrators, key) {
		return false
	}
	p.Signatures[key] = nil
	for _, m := range p.messagesToSign() {
		p.Signatures[key] = append(p.Signatures[key], ed25519.Sign(private, m))
	}
	return true
}

// Signers returns the administrators who have approved.
func (p *Proposal) Signers() []HexKey {
	return slices.DeleteFunc(slices.Clone(p.Administrators), func(k HexKey) bool { return p.Signatures[k] == nil })
}

// Missing returns a message that states how many approvals the proposal has and needs. It returns "" if there are
// enough.
func (p *Proposal) Missing() string {
	if has := len(p.Signers()); has < p.Approvals {
		return fmt.Sprintf("the change has %d of %d required administrator approvals", has, p.Approvals)
	}
	return ""
}

// discardsApprovalsOf reports whether replacing the old proposal with p would lose an approval, because an
// administrator has signed only the old proposal.
func (p *Proposal) discardsApprovalsOf(old *Proposal) bool {
	return old.Cluster == p.Cluster &&
		slices.ContainsFunc(old.Signers(), func(k HexKey) bool { return p.Signatures[k] == nil })
}

func (p *Proposal) changes() (list []device.Change) {
	for entries := range slices.Chunk(p.Entries(), device.MaxEntries) {
		c := device.Change{Entries: entries}
		for _, key := range p.Signers() {
			signature := [ed25519.SignatureSize]byte(p.Signatures[key][len(list)])
			c.Approvals = append(c.Approvals, device.Approval{Administrator: key, Signature: signature})
		}
		list = append(list, c)
	}
	return list
}
