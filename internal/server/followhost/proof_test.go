// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

func TestAPIProvesKeysOfAWrappedStore(t *testing.T) {
	put := func(tx *kvstore.Tx, op []byte) []byte { tx.Put("k", op); return nil }
	inner := kvstore.App("pairs", put, nil, nil).NewApplication(nil, nil, protocols.Options{})
	withGateways := gateway.NewLedger(new(gateway.Config), inner)
	withBoth := roster.NewLedger(&roster.Config{Gossip: &pag.Config{Genesis: new(pag.Epoch)}}, withGateways)
	withBoth.Apply([]byte("v"), nil)
	withBoth.Apply(roster.ProvenQuery(nil), nil) // does not reach the store
	for _, app := range []protocols.Application{inner, withGateways, withBoth} {
		for key, want := range map[string][]byte{"k": []byte("v"), "absent": nil} {
			w := post(newServer(new(echo), app, true), proofPath, []byte(key), nil)
			require.Equal(t, http.StatusOK, w.Code, "%s", w.Body)
			var a Answer
			require.NoError(t, json.Unmarshal(w.Body.Bytes(), &a))
			require.Equal(t, want, a.Result)
			require.NoError(t, a.Proof.Verify(app.Root(), app.Version(), key, want))
			require.Error(t, a.Proof.Verify(app.Root(), app.Version(), key, []byte("other")))
		}
	}
}
