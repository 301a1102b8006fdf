// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

type grantsQuery struct {
	Device object `path:"device"`
	Limit  int    `query:"limit" minimum:"1" maximum:"500" default:"100" doc:"Maximum number of items per page."`
	After  string `query:"after" doc:"Cursor: the next value of the previous page."`
}

func (s *server) addGrantRoutes() {
	const summary = "List the running access grants for a device and its topics"
	registerGet(s, "grantsOfDevice", "/v1/devices/{device}/grants", summary, func(in *grantsQuery) (x page[grant], err error) {
		var id object
		var account number
		first, second, _ := strings.Cut(in.After, ".")
		if in.After != "" && (id.UnmarshalText([]byte(first)) != nil || account.UnmarshalText([]byte(second)) != nil) {
			return x, invalidRequest("after: %q is not a valid cursor; pass the next value of the previous page", in.After)
		}
		s.ledger.View(func(v *ledger.View) {
			x = activeGrantsPage(v, market.ID(in.Device), grant{Object: market.ID(id), Account: account.Value}, in.Limit)
		})
		return x, nil
	})
}

// activeGrantsPage returns one page of a device's unexpired access grants, ordered by object and account. The parameter
// last is the cursor: the page starts after that grant.
func activeGrantsPage(v *ledger.View, device market.ID, last grant, limit int) page[grant] {
	x, scanned := page[grant]{Applied: v.Version()}, 0
	objects := append([]market.ID{device}, v.Topics[device]...)
	slices.SortFunc(objects, compareID)
	from, _ := slices.BinarySearchFunc(objects, last.Object, compareID)
	for _, id := range objects[from:] {
		for _, account := range v.Granted[id] {
			if id == last.Object && account <= last.Account {
				continue
			}
			if scanned++; len(x.Items) == limit || scanned > maxScannedRecords {
				x.Next = fmt.Sprintf("%x.%d", last.Object, last.Account)
				return x
			}
			last = grant{Object: id, Account: account}
			if last.GrantRecord, _ = v.Grant(id, account); last.End > v.Now() {
				x.Items = append(x.Items, last)
			}
		}
	}
	return x
}
