// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package scenario

func (s *Scenario) resolveFederation(*Catalog) error {
	return s.doc.Errorf("federation", "this program cannot simulate a federation; use edgebft sim")
}
