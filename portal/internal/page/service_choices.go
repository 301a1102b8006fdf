// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/hex"
	"net/http"
	"strconv"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxServiceOptions is the maximum number of options in a selection list of the web forms for services.
const maxServiceOptions = 1000

type serviceOption struct {
	Value  string `json:"value"`
	Label  string `json:"label"`
	Camera bool   `json:"camera,omitempty"`
	// Outside is set if the service does not accept the device.
	Outside bool `json:"outside,omitempty"`
}

// serveServiceChoices responds with the options for the service forms:
//   - an account's devices, checked against the service in the query parameter "service", if that is given
//   - the verifiers outside the account's organisation
//   - the positions of the providers' cameras
func (s *server) serveServiceChoices(w http.ResponseWriter, r *http.Request) {
	var x struct {
		Devices  []serviceOption `json:"devices,omitempty"`
		Auditors []serviceOption `json:"auditors,omitempty"`
		Cameras  [][2]int32      `json:"cameras,omitempty"`
		Voters   int             `json:"voters"` // the number of organisations with a voter
		Attested bool            `json:"attested"`
	}
	account, _ := strconv.ParseUint(r.FormValue("account"), 10, 64)
	serviceID, _ := parseID(r.FormValue("service"))
	s.ledger.View(func(v *ledger.View) {
		service, offering := v.Service(serviceID)
		for _, id := range v.Owned[account] {
			if d, _ := v.Device(id); !d.Revoked && len(x.Devices) < maxServiceOptions {
				x.Devices = append(x.Devices, serviceOption{
					Value: hex.EncodeToString(id[:]), Label: s.title(&d), Camera: s.isCamera(&d),
					Outside: offering && service.Accepts(&d, account) != market.OK,
				})
			}
		}
		if offering {
			return
		}
		client, _ := v.Account(account)
		voters := make(map[uint32]bool)
		for _, n := range v.Verifiers {
			a, _ := v.Account(n)
			if a.Org == client.Org {
				continue
			}
			if a.Has(market.Auditor) && len(x.Auditors) < maxServiceOptions {
				x.Auditors = append(x.Auditors, serviceOption{Value: strconv.FormatUint(n, 10), Label: s.namedAccount(n).Name})
			}
			if a.Has(market.Voter) {
				voters[a.Org] = true
			}
			x.Attested = x.Attested || a.Has(market.TEEBroker) && hasVersion5Rules(v)
		}
		x.Voters, x.Cameras = len(voters), s.hireableCameraPositions(v)
	})
	writeJSON(w, x)
}

func (s *server) isCamera(d *market.Device) bool {
	class, ok := s.options.Vocabulary.Classes["camera"]
	return ok && int64(d.Class) == class
}

// hireableCameraPositions returns the latitude and longitude of the cameras that providers own.
func (s *server) hireableCameraPositions(v *ledger.View) (places [][2]int32) {
	for _, id := range v.Devices.After(market.ID{}, maxScannedRecords) {
		if d, _ := v.Device(id); s.isCamera(&d) && !d.Revoked {
			if owner, _ := v.Account(d.Owner); owner.Has(market.Provider) {
				places = append(places, [2]int32{d.Lat, d.Lon})
			}
		}
	}
	return places
}
