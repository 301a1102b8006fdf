// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// ProposalFile holds a change that awaits approval by administrators whose private keys are not in the cluster
// directory. The file contains no secrets: each administrator signs it on their own machine and sends it back.
const ProposalFile = "proposal.yaml"

// Proposal is a proposed reconfiguration, with the administrators' approvals that it has so far.
type Proposal struct {
	Present, Next *epoch.Record
	signatures    map[protocols.Digest][]byte // by public key; all are verified
	// followUp, if not nil, is the change that follows Next. Administrators approve both at once.
	followUp *Proposal
}

// proposalText is the content of ProposalFile.
type proposalText struct {
	Schema        int            `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Present       string         `key:"present" doc:"record of the current epoch, in base64"`
	Next          string         `key:"next" doc:"record of the proposed epoch, in base64"`
	Approvals     []approvalText `key:"approvals" doc:"administrators' signatures on the proposed record"`
	Then          string         `key:"then" doc:"record of the epoch after the proposed one, in base64, if both are approved together"`
	ThenApprovals []approvalText `key:"then_approvals" doc:"administrators' signatures on that record"`
}

type approvalText struct {
	Key       node.Key `key:"key" doc:"public key of the administrator"`
	Signature string   `key:"signature" doc:"Ed25519 signature, in hexadecimal"`
}

// sha256Hasher is the hash function of real clusters.
type sha256Hasher struct{}

// Digest implements protocols.Hasher.
func (sha256Hasher) Digest(data []byte) protocols.Digest { return sha256.Sum256(data) }

// ReadProposal reads a proposal, and rejects it if its records or signatures are inconsistent.
func ReadProposal(path string) (*Proposal, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	text := &proposalText{Schema: 1}
	if err := doc.Decode(text); err != nil {
		return nil, err
	}
	p, err := parseProposal(doc, text.Present, text.Next, "approvals", text.Approvals)
	if err == nil && text.Then != "" {
		p.followUp, err = parseProposal(doc, text.Next, text.Then, "then_approvals", text.ThenApprovals)
	}
	return p, err
}

func parseProposal(doc *strict.Document, present, next, key string, approvals []approvalText) (*Proposal, error) {
	record := func(text string) *epoch.Record {
		r := new(epoch.Record)
		b, err := base64.StdEncoding.DecodeString(text)
		if err == nil {
			b, err = r.UnmarshalMsg(b)
		}
		if err != nil || len(b) > 0 || len(r.Members) == 0 {
			return nil
		}
		return r
	}
	p := &Proposal{Present: record(present), Next: record(next), signatures: make(map[protocols.Digest][]byte)}
	const remedy = "remove the file and rerun the command that created it"
	if p.Present == nil || p.Next == nil || p.Next.Former != p.Present.Digest(sha256Hasher{}) {
		return nil, doc.Errorf("", "the epoch records are corrupt; %s", remedy)
	}
	message := p.approvalMessage()
	for i, a := range approvals {
		signature, err := hex.DecodeString(a.Signature)
		if err != nil || !auth.RealApp().Verify(a.Key, message, signature) {
			return nil, doc.Errorf(fmt.Sprintf("%s[%d]", key, i), "%s has not signed this change; %s", a.Key, remedy)
		}
		p.signatures[protocols.Digest(a.Key)] = signature
	}
	return p, nil
}

// Write writes the proposal atomically.
func (p *Proposal) Write(path string) error {
	encode := func(r *epoch.Record) string {
		b, _ := r.MarshalMsg(nil) // records always encode
		return base64.StdEncoding.EncodeToString(b)
	}
	text := proposalText{Schema: 1, Present: encode(p.Present), Next: encode(p.Next), Approvals: p.approvalTexts()}
	if p.followUp != nil {
		text.Then, text.ThenApprovals = encode(p.followUp.Next), p.followUp.approvalTexts()
	}
	data, err := yaml.Marshal(strict.Text(text, nil))
	if err != nil {
		return err
	}
	return wal.ReplaceFile(path, "# A proposed cluster reconfiguration. `edgebft cluster admin approve` shows and signs it.\n"+string(data))
}

func (p *Proposal) approvalTexts() (list []approvalText) {
	for _, key := range p.Signers() {
		if signature := p.signatures[key]; signature != nil {
			list = append(list, approvalText{node.Key(key), hex.EncodeToString(signature)})
		}
	}
	return list
}

func (p *Proposal) approvalMessage() []byte {
	return epoch.ApprovalMessage(p.Next.Digest(sha256Hasher{}))
}

// Signers lists the keys whose signatures count: the current administrators, followed by the new administrators.
func (p *Proposal) Signers() []protocols.Digest {
	list := slices.Clone(p.Present.Administrators)
	for _, key := range p.Next.Administrators {
		if !slices.Contains(list, key) {
			list = append(list, key)
		}
	}
	return list
}

// Signed reports whether an administrator has approved.
func (p *Proposal) Signed(key protocols.Digest) bool { return p.signatures[key] != nil }

// Sign adds an approval. It returns false if the key belongs to neither a current nor a proposed administrator.
func (p *Proposal) Sign(secret node.Key) bool {
	key := protocols.Digest(auth.RealApp().Public(secret))
	if !slices.Contains(p.Signers(), key) {
		return false
	}
	signature := auth.RealApp().Sign(secret, p.approvalMessage())
	if p.signatures[key] = signature[:]; p.followUp != nil {
		p.followUp.Sign(secret)
	}
	return true
}

// approvals returns the proposal's signatures by those administrators that the epoch record r lists.
func (p *Proposal) approvals(r *epoch.Record) (list []epoch.Approval) {
	for i, key := range r.Administrators {
		if p.Signed(key) {
			list = append(list, epoch.Approval{Administrator: uint32(i), Signature: p.signatures[key]})
		}
	}
	return list
}

// Lacks describes the missing approvals, or returns "". The replicas require approvals only from the current
// administrators. This method also requires enough of the proposed administrators to sign, because a mistyped key could
// block all future changes.
func (p *Proposal) Lacks() string {
	if has, need := len(p.approvals(p.Present)), int(p.Present.Need); has < need {
		return fmt.Sprintf("the change has %d of %d required administrator approvals", has, need)
	}
	if has, need := len(p.approvals(p.Next)), int(p.Next.Need); has < need {
		return fmt.Sprintf("the change has %d of %d signatures required from the proposed administrators to prove key possession", has, need)
	}
	return ""
}

// rotatesKeyOf reports whether the change gives an existing member a new key.
func (p *Proposal) rotatesKeyOf(id int) bool {
	before, after := p.Present.Member(protocols.NodeID(id)), p.Next.Member(protocols.NodeID(id))
	return before != nil && after != nil && before.Verify != after.Verify
}

// Upgrades reports whether the change raises the cluster version or the ledger rules without changing the members.
func (p *Proposal) Upgrades() bool {
	before, _ := p.Present.Setting(epoch.AppSetting(node.RulesSetting))
	after, _ := p.Next.Setting(epoch.AppSetting(node.RulesSetting))
	same := slices.EqualFunc(p.Present.Members, p.Next.Members, func(a, b epoch.Member) bool { return a.ID == b.ID && a.Verify == b.Verify })
	return same && (p.Next.Version > p.Present.Version || after > before ||
		slices.Contains(p.Next.Settings, portalBlockSettings[0]) != slices.Contains(p.Present.Settings, portalBlockSettings[0]))
}

// Changes describes every difference between the current and the proposed epoch record.
func (p *Proposal) Changes() (lines []string) {
	old, next := p.Present, p.Next
	addLine := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for _, m := range old.Members {
		if next.Member(m.ID) == nil {
			addLine("replica %d leaves", m.ID)
		}
	}
	for _, m := range next.Members {
		how := "has a different address or different keys"
		switch before := old.Member(m.ID); {
		case before == nil:
			how = "joins"
		case *before == m:
			continue
		case before.Verify != m.Verify:
			how = "gets new keys"
		case before.Address == "": // the first epoch's record has neither addresses nor TLS keys
			how = "is recorded in full; compare it with " + node.ClusterFile
		}
		addLine("replica %d %s: address %q", m.ID, how, m.Address)
		addLine("  tls    %s", node.Key(m.TLS))
		addLine("  verify %s", node.Key(m.Verify))
		addLine("  agree  %s", node.Key(m.Agree))
	}
	if first := next.Members[0].ID; first != old.Members[0].ID {
		addLine("replica %d is the first leader", first)
	}
	if next.F != old.F {
		addLine("f changes to %d (was %d)", next.F, old.F)
	}
	if next.Version != old.Version {
		addLine("the cluster version changes to %d (was %d)", next.Version, old.Version)
	}
	for _, s := range next.Settings {
		identity, ofIdentity := node.IdentityOf(s)
		switch id, name, ofMember := s.OfMember(); {
		case slices.Contains(old.Settings, s):
		case enrol.Describe(s) != "":
			addLine("%s", enrol.Describe(s))
		case ofIdentity && identity.Revoked:
			addLine("the identity %q is revoked", identity.Name)
		case ofIdentity:
			addLine("the identity %q is granted to the TLS key %s", identity.Name, identity.TLS)
		case ofMember && name == node.AccountSetting:
			addLine("account %d gets the fees of replica %d", s.Value, id)
		case s.Name == epoch.AppSetting(node.RulesSetting):
			addLine("the ledger uses version %d of the rules", s.Value)
		case s == epoch.Setting{Name: epoch.AppSetting(cluster.StoreBudgetSetting)}:
			addLine("the state has no budget")
		case s.Name == epoch.AppSetting(cluster.StoreBudgetSetting):
			addLine("the state has a budget of %d bytes", s.Value)
		case s.Name == pacing.Name:
			addLine("option %q is %v", s.Name, time.Duration(s.Value))
		default:
			addLine("option %q is %d", s.Name, s.Value)
		}
	}
	for _, s := range old.Settings {
		if id, _, ofMember := s.OfMember(); ofMember && next.Member(id) == nil {
			continue
		}
		switch _, kept := next.Setting(s.Name); {
		case kept:
		case enrol.Describe(s) != "":
			addLine("this no longer applies: %s", enrol.Describe(s))
		default:
			addLine("option %q is reset to the scenario's value", s.Name)
		}
	}
	for _, key := range p.Signers() {
		if !slices.Contains(next.Administrators, key) {
			addLine("%s is no longer an administrator", node.Key(key))
		} else if !slices.Contains(old.Administrators, key) {
			addLine("%s becomes an administrator", node.Key(key))
		}
	}
	if next.Need != old.Need {
		addLine("a change needs %d approvals (was %d)", next.Need, old.Need)
	}
	if p.followUp != nil {
		for _, line := range p.followUp.Changes() {
			addLine("in epoch %d, %s", p.followUp.Next.Epoch, line)
		}
	}
	return lines
}
