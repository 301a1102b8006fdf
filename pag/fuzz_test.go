// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"testing"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// acceptAllSignatures skips signature verification, to model a Byzantine node that signs arbitrary content.
type acceptAllSignatures struct{ protocols.Auth }

func (acceptAllSignatures) VerifyPart(*protocols.Part, int, int) bool { return true }

// Prove does not panic on any decodable verdict.
func FuzzProve(f *testing.F) {
	var w *simulation
	for _, attack := range []string{
		"drop", "skip", "forge", "false-ack", "false-lift", "hide", "garbled-box", "garbled-answer",
	} {
		w = paperSimulation(f, 14)
		w.updatesPerRound, w.updateSize = 2, 20
		w.setAttack(7, attack)
		w.run(11)
		for _, v := range w.registrar.Verdicts {
			b, err := v.MarshalMsg(nil)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(b)
		}
	}
	lenient := acceptAllSignatures{auth.New(auth.NewModelled(w.net.Cluster, w.net.Seed).Keys(12345), "", nil)}
	f.Fuzz(func(_ *testing.T, b []byte) {
		v := new(Verdict)
		if rest, err := v.UnmarshalMsg(b); err == nil && len(rest) == 0 {
			_ = Prove(&w.config, []*Epoch{w.config.Genesis}, lenient, "", v) // only a panic fails the test
		}
	})
}
