// SPDX-License-Identifier: Apache-2.0

package payer_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"

	"github.com/edgebft/edgebft/portal/payer"
)

// A controller buys a forecast from a weather station.
func Example() {
	transport, err := payer.Open("http://127.0.0.1:8080", "controller.key")
	if err != nil {
		log.Fatal(err)
	}
	if err := transport.SetLimits(context.Background(), payer.Limits{PerCall: 5, PerDay: 200}); err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: transport}
	response, err := client.Get("edgebft://00112233445566778899aabbccddeeff/forecast")
	if errors.Is(err, payer.ErrLimit) {
		fmt.Println("keeping the last forecast:", err)
		return
	}
	if err != nil {
		log.Fatal(err)
	}
	forecast, err := io.ReadAll(response.Body)
	response.Body.Close()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s for %s tokens: %s\n", response.Status, response.Header.Get(payer.PriceHeader), forecast)
}
