// SPDX-License-Identifier: Apache-2.0

package binding

// These explanations of why a finding is harmless are each shared by several entries of builtinExceptions.
const (
	reasonOwnProof        = "It carries proofs of its own, and is tested as a separate statement."
	reasonSealed          = "It is the sender's own claim and is not forwarded, so the seal suffices."
	reasonTLS             = "Followers share no MAC keys. TLS identifies the sender, and certificates prove the ledger's data."
	reasonDigest          = "The receiver uses the requests only if their digest occurs in an authenticated statement."
	reasonOffenceChecked  = "The receiver checks the alleged offence against the signed messages inside."
	reasonMerklePath      = "It only shapes the Merkle path from the reply to the signed root."
	reasonPlainGossip     = "Gossip without accountability authenticates only the updates."
	reasonRarelyDelivered = "Few schedules deliver it; digests_test.go of its package tests what is signed."
	reasonNoProof         = "The bytes are a payload, not a MAC or a signature."
)

// builtinExceptions lists the findings that are harmless in the included protocols. A key is the name in a finding, or
// a prefix of that name that ends before a dot. "any T.F" stands for field F of type T inside any statement.
var builtinExceptions = map[string]string{
	"any protocols.Request.Auth": "One request may have several valid authenticators. Where an outer digest must " +
		"cover them (PBFT, RBFT, XPaxos), digests_test.go tests it.",
	"any protocols.Request.Signed": "It only selects how Auth is verified, and a MAC never verifies as a signature.",

	"smr.Certificate.(path)": "A certificate describes the ledger, not an instance. Its signatures cover its epoch.",

	"abstract.Abort.Sum":                 "It is ignored if the history is present, and signed in its place otherwise.",
	"abstract.Fetched.(unsealed)":        reasonDigest,
	"abstract.Req.Init":                  reasonOwnProof,
	"chain.Chain.Init":                   reasonOwnProof,
	"chain.Chain.Items.Request.Init":     reasonOwnProof,
	"chain.Chain.Items.Request.Auth":     "Each replica verifies and removes its own MAC.",
	"chain.Chain.Items.Request.Instance": "The handler requires that it equals Chain.Instance.",
	"chain.Chain.Items.Answer":           "The MACs are added along the chain, and the client verifies them.",
	"chain.packedChain.Answers":          "The MACs are added along the chain, and the client verifies them.",
	"chain.Item":                         "Answer authenticates the RESP for the client, and is tested there.",

	"xpaxos.Accusation.(unsealed)":  reasonOffenceChecked,
	"xpaxos.ForkQuery.(unsealed)":   "View and Seq only select what the receiver compares with the signed VIEW-CHANGE.",
	"xpaxos.Fetched.(unsealed)":     reasonDigest,
	"xpaxos.Reply.At":               reasonMerklePath,
	"xpaxos.Reply.Count":            reasonMerklePath,
	"xpaxos.Chain.(unsealed).Proof": "It is ignored if Seq is 0, and needs its own signatures otherwise.",
	"xpaxos.ReSend.(unsealed).View": "It only selects which signed SUSPECTs the client receives.",
	"xpaxos.Reply.Short":            "Clients ignore it in a signed reply (t = 1).",
	"xpaxos.ViewChange.Batches":     reasonDigest,
	"xpaxos.VCFinal.Set.Batches":    reasonDigest,

	"bullshark.Ack.Author":                "The signed ID is the digest of a header, which names its author.",
	"bullshark.Ack.Round":                 "The handler requires that the header with the signed ID is of this round.",
	"bullshark.Batch.(unsealed).Requests": reasonDigest,
	"blockchain.certificate.Kind":         "It selects the message tag, which every signature covers.",
	"hotstuff.Forward.(unsealed).Propose": reasonOwnProof,
	"hotstuff.Propose.TC":                 reasonOwnProof,
	"hotstuff.Propose.Votes":              "The votes sign Block.Justify, and are tested as a QC.",
	"phases.Merge.Proof":                  reasonOwnProof,
	"phases.PrePrepare.Merges":            reasonOwnProof,
	"phases.PrePrepare.Prepared":          "The votes in Prepares sign this number minus 1.",
	"phases.PrePrepare.Round":             reasonSealed,
	"tendermint.Proposal.Round":           reasonSealed,

	"relay.Witnessed.View.Signature.Value": "It is the author's signature, which is verified before the witnesses'.",

	"follow.Blocks.(unsealed)":       reasonTLS,
	"follow.AgeProof.(unsealed)":     reasonTLS,
	"follow.GetProof.(unsealed)":     reasonTLS,
	"follow.GetState.(unsealed)":     reasonTLS,
	"follow.Head.(unsealed)":         reasonTLS,
	"follow.Links.(unsealed)":        reasonTLS,
	"follow.Peek.(unsealed)":         reasonTLS,
	"follow.Pull.(unsealed)":         reasonTLS,
	"follow.Refused.(unsealed)":      reasonTLS,
	"follow.Result.(unsealed)":       reasonTLS,
	"follow.State.(unsealed)":        reasonTLS,
	"follow.Submit.(unsealed)":       reasonTLS,
	"relay.Ping.(unsealed)":          reasonTLS,
	"relay.Pong.(unsealed)":          reasonTLS,
	"relay.RoundLength.(unsealed)":   reasonTLS,
	"pag.Ask.(unsealed)":             reasonTLS,
	"pag.Idle.(unsealed)":            reasonTLS,
	"pag.Withheld.(unsealed)":        reasonTLS,
	"pag.Verdict.(unsealed)":         reasonOffenceChecked,
	"relay.Proof.(unsealed).Verdict": reasonOffenceChecked,
	"pag.Epoch.(unsealed)":           reasonTLS,
	"pag.Join.(unsealed)":            reasonTLS,
	"baseline.Ask.(unsealed)":        reasonPlainGossip,
	"baseline.Offer.(unsealed)":      reasonPlainGossip,
	"baseline.Push.(unsealed)":       reasonPlainGossip,
	"baseline.Want.(unsealed)":       reasonPlainGossip,

	"unseen blocks.Answer.Result":         reasonNoProof,
	"unseen blocks.Piece.Payload":         reasonNoProof,
	"unseen blocks.Read.Query":            reasonNoProof,
	"unseen blocks.State.Data":            reasonNoProof,
	"unseen follow.Refused":               reasonNoProof,
	"unseen follow.Head.Barred":           reasonNoProof,
	"unseen follow.Result":                reasonNoProof,
	"unseen follow.State":                 reasonNoProof,
	"unseen follow.Submit":                reasonNoProof,
	"unseen blocks.Piece.Proof":           "It encodes an smr.Certificate, which is tested in other messages.",
	"unseen epoch.Link.Record.Settings":   reasonRarelyDelivered,
	"unseen pag.Accuse":                   reasonRarelyDelivered,
	"unseen pag.Answer":                   reasonRarelyDelivered,
	"unseen pag.Statement":                reasonRarelyDelivered,
	"unseen roster.Petition":              reasonRarelyDelivered,
	"unseen tendermint.Proposal.Requests": reasonRarelyDelivered,
	"unseen xpaxos.packedVCFinal":         "It needs nine replicas, and is verified as the VC-FINAL that it encodes.",
	"unseen xpaxos.VCFinal.Set.Confirms":  reasonRarelyDelivered,
	"unseen xpaxos.ViewChange.Confirms":   reasonRarelyDelivered,
}
