// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"fmt"
	"strconv"

	"github.com/edgebft/edgebft/workloads/market"
)

// RulesFlag is a version of the ledger rules, or 0 if the flag is omitted.
type RulesFlag uint8

func (r *RulesFlag) Type() string   { return "version" }
func (r *RulesFlag) String() string { return strconv.Itoa(int(*r)) }

func (r *RulesFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > int(market.MaxRules()) {
		return fmt.Errorf("this release supports ledger rules 1 to %d", market.MaxRules())
	}
	*r = RulesFlag(n)
	return nil
}
