// SPDX-License-Identifier: Apache-2.0

package market

import "testing"

func TestSpecHashIsAnAcceptedMeasurement(t *testing.T) {
	for _, c := range []struct {
		rules       uint8
		upgrade     bool
		measurement Hash
		want        Code
	}{
		{5, false, fill32(7), OK},
		{5, false, fill32(1), ErrMeasurement},
		{4, false, fill32(7), ErrMeasurement},
		{4, true, fill32(7), ErrMeasurement},
	} {
		k := &ruleKit{kit: newKit(testWithRules{t, c.rules}, withTEE)}
		id := k.create("alice", &ServicePost{SpecHash: fill32(7), EpochMS: 1000, Epochs: 3, Mechanism: TEE})
		k.mustSend("p1", &ProviderOffer{id, 0, 100, 9000, 3, ID{}})
		if c.upgrade {
			k.upgradeToV5()
		}
		k.advanceTo(2000)
		a := attestation{AttestedVerdict{Service: id, Verdict: Pass, Measurement: c.measurement, Counter: 1}, "broker"}
		k.mustReject(c.want, "carol", a.report(k.scheme, accountNamed("carol")))
	}
}
