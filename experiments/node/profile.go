// SPDX-License-Identifier: Apache-2.0

package node

import (
	"fmt"
	"net/http"
	"runtime/pprof"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

// serveProfile serves profiles for go tool pprof. It replaces net/http/pprof, which would add a tenth of a megabyte to the
// daemon. /debug/pprof/profile?seconds=5 is a CPU profile; heap, goroutine, mutex and the other names come from
// runtime/pprof.
func serveProfile(w http.ResponseWriter, req *http.Request) {
	name := req.PathValue("name")
	number := func(key string, otherwise int) int {
		if n, err := strconv.Atoi(req.FormValue(key)); err == nil && n >= 0 {
			return n
		}
		return otherwise
	}
	if name == "profile" {
		if err := pprof.StartCPUProfile(w); err != nil {
			http.Error(w, err.Error(), http.StatusConflict) // another profile is being taken
			return
		}
		defer pprof.StopCPUProfile()
		_ = ctxtime.Sleep(req.Context(), time.Duration(number("seconds", 30))*time.Second)
		return
	}
	p := pprof.Lookup(name)
	if p == nil {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprintf(w, "there is no profile %q; there are: profile", name)
		for _, p := range pprof.Profiles() {
			fmt.Fprintf(w, ", %s", p.Name())
		}
		fmt.Fprintln(w)
		return
	}
	// An error means that the client went away before the end.
	_ = p.WriteTo(w, number("debug", 0))
}
