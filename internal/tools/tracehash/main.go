// SPDX-License-Identifier: Apache-2.0

// Command tracehash simulates the scenario given by its path=value arguments and prints the trace hash. It links only
// the simulator, so it is cheaper to cross-compile than edgebft.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
)

func main() {
	s, err := scenario.Parse("scenario", []byte("{}"), os.Args[1:]...)
	if err != nil {
		log.Fatal(err)
	}
	catalog := run.Catalog()
	if err := s.Resolve(catalog); err != nil {
		log.Fatal(err)
	}
	out, err := run.Sim(context.Background(), catalog, s, run.Options{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(out.Result.Sim.TraceHash)
}
