// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

const (
	// siteCountFile stores the number of sites. The hub's genesis has the tokens to back exactly that many sites.
	siteCountFile = "sites"
	// tokenSupply is the total token supply of a genesis from founders.Trial.
	tokenSupply = 1_000_000
)

// siteCountFlag is the number of a demo's sites, or 0 if the flag is omitted.
type siteCountFlag int

func (s *siteCountFlag) Type() string   { return "int" }
func (s *siteCountFlag) String() string { return strconv.Itoa(int(*s)) }

func (s *siteCountFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 2 || n > 8 {
		return errors.New("a demo can have 2 to 8 sites")
	}
	*s = siteCountFlag(n)
	return nil
}

// loadFromExistingDemo sets the flag to the number of sites of an existing demo. It fails if the flag specifies a
// different number.
func (s *siteCountFlag) loadFromExistingDemo(dir string) error {
	requested, path := *s, filepath.Join(dir, siteCountFile)
	if _, err := os.Stat(filepath.Join(dir, founding.Name)); err == nil {
		*s = 0
	} else if text, err := os.ReadFile(path); err == nil {
		if err := s.Set(string(text)); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	if requested != 0 && requested != *s {
		return fmt.Errorf("the demo in %s has %d sites; omit --sites to resume it, or use another directory: "+
			"edgebft portal demo %s-%[4]d --sites %[4]d", dir, *s, filepath.Clean(dir), requested)
	}
	return nil
}

// planLedgers checks the flags before any file is written. It returns one ledger, or the sites and then their hub.
func planLedgers(c *command.Env, lan *localNetwork, dir string, flags options) ([]*ledger, error) {
	if err := flags.siteCount.loadFromExistingDemo(dir); err != nil {
		return nil, command.UsageError{Err: err}
	}
	sites := int(flags.siteCount)
	if sites == 0 {
		l, err := planLedger(c, lan, dir, flags)
		return []*ledger{l}, err
	}
	if flags.rules != 0 && flags.rules < fedapi.Rules {
		return nil, command.UsageError{Err: fmt.Errorf("--rules %d: a federation needs version %d", flags.rules, fedapi.Rules)}
	}
	addresses, err := consecutivePorts(flags.listen, sites+1)
	if err != nil {
		return nil, command.UsageError{Err: fmt.Errorf("--listen: %w", err)}
	}
	var ledgers []*ledger
	known := new(ledgerNames)
	for i, address := range addresses {
		name, backing := fmt.Sprint("site-", i+1), uint64(0)
		if i == sites {
			name, backing = "hub", uint64(sites)*tokenSupply
		}
		l, err := planLedger(c, lan, filepath.Join(dir, name), flags)
		if err != nil {
			return nil, err
		}
		l.backingTokens, l.portalOptions.Listen, l.portalOptions.Logger = backing, address, l.portalOptions.Logger.With("ledger", name)
		l.knownLedgers, l.portalOptions.KnownLedger = known, known.lookup
		ledgers = append(ledgers, l)
	}
	return ledgers, nil
}

// consecutivePorts returns n addresses with consecutive ports. If the first port is 0 (any free port), all ports are 0.
func consecutivePorts(first string, n int) (addresses []string, err error) {
	host, text, _ := net.SplitHostPort(first)
	port, err := strconv.Atoi(text)
	if last := math.MaxUint16 - n + 1; err != nil || port < 0 || port > last {
		return nil, fmt.Errorf("%q does not begin %d consecutive ports; use a port up to %d", first, n, last)
	}
	for i := range n {
		addresses = append(addresses, net.JoinHostPort(host, strconv.Itoa(port+i*min(port, 1))))
	}
	return addresses, nil
}
