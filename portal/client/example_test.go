// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// An account holder transfers tokens, reads the receiver's balance, and handles a rejection. In your program, the URL is
// that of a portal, and the seed is the account's private key.
func Example() {
	url, seed, stopPortal := startExamplePortal()
	defer stopPortal()

	ctx := context.Background()
	c := client.New(url)
	alice, err := c.Account(ctx, seed)
	if err != nil {
		log.Fatal(err)
	}
	receipt, err := alice.Send(ctx, &market.Transfer{To: 2, Amount: 250})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("certified:", receipt.Certified)

	var bob struct {
		Balance uint64 `json:",string"`
	}
	if err := c.Get(ctx, "/v1/accounts/2", &bob); err != nil {
		log.Fatal(err)
	}
	fmt.Println("balance of account 2:", bob.Balance)

	_, err = alice.Send(ctx, &market.Transfer{To: 2, Amount: 1_000_000})
	if problem, ok := errors.AsType[*client.Problem](err); ok {
		fmt.Println("rejected for lack of funds:", market.Code(problem.Code) == market.ErrFunds)
	}
	// Output:
	// certified: true
	// balance of account 2: 1250
	// rejected for lack of funds: true
}
