// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"slices"
)

// ledgerPackage describes a package of federations, device sessions or bundles. Its input arrives as bytes in ordered
// operations, not as protocol messages, so every parameter of its functions counts as a message.
type ledgerPackage struct {
	files    []string // the files to mutate; all if empty
	testsIn  string   // the package that has its tests, if that is another one
	protocol string   // the only value of "edgebft check --protocol" that reaches it, if there is just one
}

// ledgerPackages is keyed by directory.
var ledgerPackages = map[string]ledgerPackage{
	"internal/contract/bundle":        {},
	"internal/contract/device":        {testsIn: "internal/app/kvstore"},
	"internal/app/kvstore":            {files: []string{"devices.go"}},
	"internal/app/federation":         {protocol: "federation"},
	"internal/app/federation/relayer": {testsIn: "internal/app/federation", protocol: "federation"},
}

func (p ledgerPackage) excludes(file string) bool {
	return len(p.files) > 0 && !slices.Contains(p.files, file)
}

// testDir returns the directory of the tests that should kill a mutant.
func (m *mutant) testDir() string { return cmp.Or(ledgerPackages[m.dir].testsIn, m.dir) }
