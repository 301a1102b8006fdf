// SPDX-License-Identifier: Apache-2.0

package binding

// Reasons that apply to several fields.
const (
	ownProof    = "It carries proofs of its own, and is tested as a separate statement."
	sealedOnly  = "It is the sender's own claim and is not forwarded, so the seal suffices."
	overTLS     = "Followers share no MAC keys. TLS identifies the sender, and certificates prove the ledger's data."
	byDigest    = "The receiver uses the requests only if their digest occurs in an authenticated statement."
	derived     = "The receiver checks the alleged offence against the signed messages inside."
	merklePath  = "It only shapes the Merkle path from the reply to the signed root."
	plainGossip = "Gossip without accountability authenticates only the updates."
	rare        = "Few schedules deliver it; digests_test.go of its package tests what is signed."
	noProof     = "The bytes are a payload, not a MAC or a signature."
)

// includedReasons lists the findings that are harmless in the included protocols. A key is the name in a finding, or a
// prefix that ends before a dot. "any T.F" stands for field F of type T inside any statement.
var includedReasons = map[string]string{
	"any protocols.Request.Auth": "One request may have several valid authenticators. Where an outer digest must " +
		"cover them (PBFT, RBFT, XPaxos), digests_test.go tests it.",
	"any protocols.Request.Signed": "It only selects how Auth is verified, and a MAC never verifies as a signature.",

	"abstract.Abort.Sum":                 "It is ignored if the history is present, and signed in its place otherwise.",
	"abstract.Fetched.(unsealed)":        byDigest,
	"abstract.Req.Init":                  ownProof,
	"chain.Chain.Init":                   ownProof,
	"chain.Chain.Items.Request.Init":     ownProof,
	"chain.Chain.Items.Request.Auth":     "Each replica verifies and removes its own MAC.",
	"chain.Chain.Items.Request.Instance": "The handler requires that it equals Chain.Instance.",
	"chain.Chain.Items.Answer":           "The MACs are added along the chain, and the client verifies them.",
	"chain.packedChain.Answers":          "The MACs are added along the chain, and the client verifies them.",
	"chain.Item":                         "Answer authenticates the RESP for the client, and is tested there.",

	"xpaxos.Accusation.(unsealed)":  derived,
	"xpaxos.ForkQuery.(unsealed)":   "View and Seq only select what the receiver compares with the signed VIEW-CHANGE.",
	"xpaxos.Fetched.(unsealed)":     byDigest,
	"xpaxos.Reply.At":               merklePath,
	"xpaxos.Reply.Count":            merklePath,
	"xpaxos.Chain.(unsealed).Proof": "It is ignored if Seq is 0, and needs its own signatures otherwise.",
	"xpaxos.ReSend.(unsealed).View": "It only selects which signed SUSPECTs the client receives.",
	"xpaxos.Reply.Short":            "Clients ignore it in a signed reply (t = 1).",
	"xpaxos.ViewChange.Batches":     byDigest,
	"xpaxos.VCFinal.Set.Batches":    byDigest,

	"bullshark.Ack.Author":                "The signed ID is the digest of a header, which names its author.",
	"bullshark.Ack.Round":                 "The handler requires that the header with the signed ID is of this round.",
	"bullshark.Batch.(unsealed).Requests": byDigest,
	"blockchain.certificate.Kind":         "It selects the message tag, which every signature covers.",
	"hotstuff.Forward.(unsealed).Propose": ownProof,
	"hotstuff.Propose.TC":                 ownProof,
	"hotstuff.Propose.Votes":              "The votes sign Block.Justify, and are tested as a QC.",
	"phases.Merge.Proof":                  ownProof,
	"phases.PrePrepare.Merges":            ownProof,
	"phases.PrePrepare.Prepared":          "The votes in Prepares sign this number minus 1.",
	"phases.PrePrepare.Round":             sealedOnly,
	"tendermint.Proposal.Round":           sealedOnly,

	"relay.Witnessed.View.Signature.Value": "It is the author's signature, which is verified before the witnesses'.",

	"follow.Blocks.(unsealed)":       overTLS,
	"follow.AgeProof.(unsealed)":     overTLS,
	"follow.GetProof.(unsealed)":     overTLS,
	"follow.GetState.(unsealed)":     overTLS,
	"follow.Head.(unsealed)":         overTLS,
	"follow.Links.(unsealed)":        overTLS,
	"follow.Peek.(unsealed)":         overTLS,
	"follow.Pull.(unsealed)":         overTLS,
	"follow.Refused.(unsealed)":      overTLS,
	"follow.Result.(unsealed)":       overTLS,
	"follow.State.(unsealed)":        overTLS,
	"follow.Submit.(unsealed)":       overTLS,
	"relay.Ping.(unsealed)":          overTLS,
	"relay.Pong.(unsealed)":          overTLS,
	"relay.RoundLength.(unsealed)":   overTLS,
	"pag.Ask.(unsealed)":             overTLS,
	"pag.Idle.(unsealed)":            overTLS,
	"pag.Withheld.(unsealed)":        overTLS,
	"pag.Verdict.(unsealed)":         derived,
	"relay.Proof.(unsealed).Verdict": derived,
	"pag.Epoch.(unsealed)":           overTLS,
	"pag.Join.(unsealed)":            overTLS,
	"baseline.Ask.(unsealed)":        plainGossip,
	"baseline.Offer.(unsealed)":      plainGossip,
	"baseline.Push.(unsealed)":       plainGossip,
	"baseline.Want.(unsealed)":       plainGossip,

	"unseen blocks.Answer.Result":         noProof,
	"unseen blocks.Piece.Payload":         noProof,
	"unseen blocks.Read.Query":            noProof,
	"unseen blocks.State.Data":            noProof,
	"unseen follow.Refused":               noProof,
	"unseen follow.Head.Barred":           noProof,
	"unseen follow.Result":                noProof,
	"unseen follow.State":                 noProof,
	"unseen follow.Submit":                noProof,
	"unseen blocks.Piece.Proof":           "It encodes an smr.Certificate, which is tested in other messages.",
	"unseen epoch.Link.Record.Settings":   rare,
	"unseen pag.Accuse":                   rare,
	"unseen pag.Answer":                   rare,
	"unseen pag.Statement":                rare,
	"unseen roster.Petition":              rare,
	"unseen tendermint.Proposal.Requests": rare,
	"unseen xpaxos.packedVCFinal":         "It needs nine replicas, and is verified as the VC-FINAL that it encodes.",
	"unseen xpaxos.VCFinal.Set.Confirms":  rare,
	"unseen xpaxos.ViewChange.Confirms":   rare,
}
