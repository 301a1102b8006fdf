// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"

	"github.com/edgebft/edgebft/portal/client"
)

// Difference is a record that two portals disagree about.
type Difference = client.Difference

// Lists holds the names of the record lists, such as "devices", that Compare accepts. Compare returns ErrNoList for any
// other name.
var (
	Lists     = client.Lists
	ErrNoList = client.ErrNoList
)

// Compare fetches the named lists from the portals at two URLs, and returns the records that are missing from one
// portal or differ. By default it compares all lists.
func Compare(ctx context.Context, first, second string, lists ...string) ([]Difference, error) {
	if len(lists) == 0 {
		lists = Lists
	}
	all := []Difference{}
	for _, list := range lists {
		found, err := client.Compare(ctx, client.New(first), client.New(second), list)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}
