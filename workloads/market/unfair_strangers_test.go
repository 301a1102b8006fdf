// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// adversary controls the attacking accounts of a trial, which are called strangers. They collude, belong to different
// organisations, and may have any roles except validator and administrator. The adversary fills payloads by reflection,
// so the search covers new transaction types and fields automatically.
type adversary struct {
	*rand.Rand
	kit *kit
	// types is the random subset of transaction types used in this trial. With few types, an attack of several steps is
	// more likely to occur, and is not masked by unrelated payments.
	types       []Type
	maxBurstTxs int // maximum number of transactions between two honest steps
	accepted    []Payload
	lastResult  []byte    // result of the last transaction
	promises    []Promise // payment promises obtained from honest payers
}

const (
	firstStranger = 200
	numStrangers  = 3
)

func newAdversary(seed uint64, focus *regexp.Regexp) *adversary {
	g := &adversary{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.maxBurstTxs = drawOne(g, 2, 8, 32)
	rare, common := drawOne(g, 0, 2, 16), drawOne(g, 8, 12, 16)
	g.types = []Type{drawOne(g, Types()...)}
	for _, t := range Types() {
		if related := focus.MatchString(t.String()); related && g.IntN(16) < common {
			g.types = append(g.types, t, t, t)
		} else if !related && g.IntN(16) < rare {
			g.types = append(g.types, t)
		}
	}
	return g
}

func drawOne[T any](g *adversary, values ...T) T { return values[g.IntN(len(values))] }

func strangerSigner(role Role, id uint64) Signer {
	if id == firstStranger+numStrangers-1 { // the last stranger has the key of the device "theirs"
		return Signer{role, id, seedOf("theirs")}
	}
	return Signer{role, id, [32]byte{byte(id)}}
}

func (g *adversary) addToGenesis(genesis *Genesis) {
	for id := uint64(firstStranger); id < firstStranger+numStrangers; id++ {
		genesis.Accounts = append(genesis.Accounts, GenesisAccount{
			ID: id, Key: modelledScheme.Public(strangerSigner(RoleSender, id).Seed), Org: uint32(id),
			Roles:   drawOne(g, allRoles, allRoles&uint16(g.Uint32())) &^ (Replica | Admin),
			Balance: drawOne[uint64](g, 0, kitBalance, kitBalance, kitBalance), FreeStake: 10_000,
		})
	}
}

func (g *adversary) randomMember() uint64 { return firstStranger + g.Uint64N(numStrangers) }

func (g *adversary) String() string {
	var b strings.Builder
	for _, p := range g.accepted {
		fmt.Fprintf(&b, "%s %+v\n", p.Type(), p)
	}
	return b.String()
}

// sendRandomTx sends random transactions of type t until the ledger accepts one, and returns the accepted payload. It
// returns nil after six rejections.
func (g *adversary) sendRandomTx(t Type) Payload {
	for range 6 {
		p, sender := NewPayload(t), g.randomMember()
		v := reflect.ValueOf(p).Elem()
		for i := range v.NumField() {
			g.fill(v.Field(i), v.Type().Field(i).Name)
		}
		if g.send(sender, p, g.completePayload(sender, p)...) == OK {
			g.accepted = append(g.accepted, p)
			return p
		}
	}
	return nil
}

func (g *adversary) send(sender uint64, p Payload, co ...Signer) Code {
	s := g.kit.s
	e := Envelope{Chain: s.Chain(), Sender: sender, Nonce: s.accounts.get(sender).Nonce + 1, ValidUntil: Forever}
	op, err := Sign(modelledScheme, e, p, append(co, strangerSigner(senderRole(p), sender))...)
	if err != nil {
		return ErrEncoding
	}
	g.lastResult = s.Apply(op, g.kit.verify)
	return CodeOf(g.lastResult)
}

func (g *adversary) resultID() ID { return ID(g.lastResult[2:]) }

func (g *adversary) fill(f reflect.Value, name string) {
	switch v := f.Addr().Interface().(type) {
	case *ID:
		*v = g.randomID(name)
	case *[]ID:
		*v = []ID{g.randomID("Device")}
	case *Hash:
		v[0] = byte(g.randomNumber(name))
	case *[]byte:
		*v = make([]byte, SealedSize)
	default:
		if f.CanUint() {
			f.SetUint(g.randomNumber(name))
		} else if f.CanInt() {
			f.SetInt(int64(g.randomNumber(name)))
		}
	}
}

func anyRow[V any](g *adversary, t *table[ID, V]) ID {
	if len(t.rows) == 0 {
		return ID{}
	}
	return drawOne(g, slices.SortedFunc(maps.Keys(t.rows), compareID)...)
}

func (g *adversary) randomID(field string) ID {
	switch s := g.kit.s; field {
	case "Device", "Station":
		return anyRow(g, s.devices)
	case "Auction":
		return anyRow(g, s.auctions)
	case "Topic":
		return anyRow(g, s.topics)
	case "Service":
		return anyRow(g, s.services)
	case "Channel":
		return anyRow(g, s.channels)
	case "Session":
		return anyRow(g, s.sessions)
	case "Cover":
		return anyRow(g, s.insurancePolicies)
	case "Model":
		return drawOne(g, anyRow(g, s.models), ID{2})
	}
	return drawOne(g, trialParcel, ID{2})
}

// randomNumber draws a value that is plausible for a field, and sometimes an extreme one.
func (g *adversary) randomNumber(field string) uint64 {
	one := func(values ...uint64) uint64 { return drawOne(g, values...) }
	account := func() uint64 {
		if g.IntN(2) == 0 {
			return g.randomMember()
		}
		return drawOne(g, slices.Sorted(maps.Keys(trialParties))...)
	}
	if g.IntN(50) == 0 && field != "Epochs" { // endless services would only fill the expiry queue
		return one(0, 1, math.MaxUint64)
	}
	switch now := g.kit.s.Now(); field {
	case "To", "Consignee", "Insured", "Account", "ReadPoint", "Site":
		return account()
	case "Payee", "Auditor", "Gateway":
		return one(0, account())
	case "CommitUntil", "RevealUntil", "Deadline", "Expires", "Gate", "Until", "Time":
		return now + one(1, 5000, minuteMS, hourMS, hourMS, 2*hourMS, 6*dayMS)
	case "Term", "UnitMS", "WindowMS", "PayMS", "SettleMS", "GrantsUntil", "IntervalMS":
		return one(0, 0, 0, 1, hourMS, 365*dayMS)
	case "EpochMS", "TotalMS":
		return hourMS
	case "UpMS":
		return one(0, hourMS)
	case "Scheme", "Unit", "Connector", "Revision", "Q":
		return 1
	case "Mode", "Side", "Verdict", "Action", "EventType", "Market", "Slot", "Version":
		return one(1, 2)
	case "Kind", "Epochs", "Units", "Minutes":
		return one(1, 2, 3)
	case "Mechanism", "BizStep":
		return one(1, 2, 3, 4)
	case "K", "SampleK":
		return one(0, 10)
	case "Epoch", "Topic", "Fails", "MinUnits", "ImageHash", "QMin":
		return one(0, 1)
	case "EpcRoot", "EpcCount", "DelayMS", "Roles", "Quorum", "Resolution", "Cause":
		return 0
	case "Chain", "Peer", "Hub":
		return kitChain + g.Uint64N(4)
	case "EventHash":
		return g.Uint64()
	case "Price", "Floor", "PriceMax", "PanelFee":
		return one(0, 5, 20, 500)
	}
	return one(0, 1, 100, 1000, 1000, 9000)
}

// completePayload sets the fields for which random values would never be valid, such as keys and commitments. It
// returns the co-signers that the transaction needs.
func (g *adversary) completePayload(sender uint64, p Payload) []Signer {
	s, fresh := g.kit.s, [32]byte{0, byte(g.Uint32()), byte(g.Uint32())}
	bid := (sender-firstStranger)*3000 + 1000
	switch p := p.(type) {
	case *AccountOpen:
		p.Key = modelledScheme.Public(fresh)
		return []Signer{{RoleNewKey, 0, fresh}}
	case *AccountRekey:
		p.Key, p.Account = modelledScheme.Public(fresh), accountNamed(drawOne(g, "alice", "bob"))
		return []Signer{{RoleNewKey, 0, fresh}}
	case *DeviceRegister:
		p.DeviceKey = modelledScheme.Public(fresh)
		return []Signer{strangerSigner(RoleOwner, g.randomMember()), {RoleDevice, 0, fresh}}
	case *DeviceRekey:
		p.Key = modelledScheme.Public(fresh)
		return []Signer{{RoleDevice, 0, fresh}}
	case *DeviceClaim:
		p.DeviceKey = modelledScheme.Public(fresh)
		message := DeviceCertificateMessage(s.Chain(), p.Model, p.DeviceKey)
		p.Certificate = Sig(modelledScheme.Sign(strangerSigner(RoleSender, g.randomMember()).Seed, message))
		return []Signer{{RoleDevice, 0, fresh}}
	case *OwnershipTransfer:
		p.To, p.PrevLink = g.randomMember(), s.devices.get(p.Device).Head
		return []Signer{strangerSigner(RoleCounterparty, p.To)}
	case *ReadingAppend:
		p.Seq = s.devices.get(p.Device).ReadSeq + 1
	case *ServicePost:
		p.Hire = s.usesRulesV6() && g.IntN(2) == 0
	case *ProviderOffer:
		if v := s.services.get(p.Service); v == nil || !v.Hire {
			p.Device = ID{}
		}
	case *RemoteTransfer:
		p.Key = modelledScheme.Public(drawOne(g, fresh, fresh, seedOf("bob"),
			strangerSigner(RoleSender, g.randomMember()).Seed))
	case *ChannelOpen:
		p.Price = 0
	case *BidCommit:
		p.Commitment = BidCommitment(s.Chain(), p.Auction, sender, bid, Hash{})
	case *BidReveal:
		p.Amount, p.Salt = bid, Hash{}
	case *AwardPay:
		p.Amount = bid
	case *VerdictCommit:
		p.Seal = VoteSeal(p.Service, p.Epoch, sender, Fail, 0, Hash{}, Hash{})
	case *VerdictReveal:
		*p = VerdictReveal{Service: p.Service, Epoch: p.Epoch, Verdict: Fail}
	case *ChannelClaim:
		if len(g.promises) > 0 {
			promise := drawOne(g, g.promises...)
			*p = *promise.Claim()
			break
		}
		p.PayerSig = SignPromise(modelledScheme, strangerSigner(RoleSender, g.randomMember()).Seed, s.Chain(),
			p.Channel, p.Cum).Sig
	}
	if senderRole(p) == RoleAdmin {
		return []Signer{strangerSigner(RoleAdmin, g.randomMember())}
	}
	if may, must := Partner(p); must || may && g.IntN(2) == 0 {
		return []Signer{strangerSigner(RoleCounterparty, g.randomMember())}
	}
	return nil
}
