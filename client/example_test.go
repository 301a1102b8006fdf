// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/client"
)

// This example calls an application that numbers the operations that it executes. In your program, the identity is a
// directory that "edgebft cluster up" has created, such as edgebft-cluster/clients-0.
func Example() {
	identity, stopCluster := startCounterCluster()
	defer stopCluster()

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	c, err := client.Dial(ctx, identity)
	if err != nil {
		fmt.Println("cannot connect:", err)
		return
	}
	defer c.Close()

	for range 3 {
		result, err := c.Invoke(ctx, []byte("next"))
		switch {
		case errors.Is(err, client.ErrOutcomeUnknown):
			fmt.Println("the operation may still be executed, so a retry could execute it twice")
		case err != nil:
			fmt.Println("the operation was not sent:", err)
		default:
			fmt.Printf("number %s\n", result)
		}
	}
	// Output:
	// number 1
	// number 2
	// number 3
}
