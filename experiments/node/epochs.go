// SPDX-License-Identifier: Apache-2.0

package node

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/edgebft/edgebft/protocols/epoch"
)

// errMissedEpochs ends an incarnation of a replica that has learned of reconfigurations while it had no quorum.
var errMissedEpochs = errors.New("this replica has missed reconfigurations")

// errNewKey ends an incarnation of a replica whose key was rotated. The next incarnation starts immediately.
var errNewKey = errors.New("this replica has a new key")

// epochsHandler responds with the chain of all epochs in the format of EpochsFile, or with an empty body if the
// parameter "after" already names the current epoch.
func epochsHandler(x *System) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		record, links := x.Epoch()
		if after, _ := strconv.ParseUint(r.FormValue("after"), 10, 64); after >= record.Epoch {
			return
		}
		data, err := epoch.Save(links)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = w.Write(data) // a client that has disconnected needs no answer
	}
}
