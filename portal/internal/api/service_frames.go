// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/frameimage"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// serviceCamera is the source of a service's frames.
type serviceCamera struct {
	Device     market.ID `doc:"The camera of the active offer, or the client's camera if the service names that."`
	Resolution uint16    `doc:"Required height of the frames."`
	Applied    uint64
}

func (s *server) cameraOf(id market.ID) (x market.Service, c serviceCamera, err error) {
	known := false
	s.ledger.View(func(v *ledger.View) {
		c.Applied = v.Version()
		if x, known = v.Service(id); x.Hire {
			o, _ := v.Offer(id, x.Active)
			c.Device, c.Resolution = o.Device, x.Resolution
			return
		}
		for _, c.Device = range v.Owned[x.Client] {
			if c.Resolution = feed.Resolution(c.Device, x.SpecHash); c.Resolution != 0 {
				return
			}
		}
	})
	switch {
	case !known:
		err = notFound("service", recordMeta{Applied: c.Applied})
	case c.Resolution == 0:
		err = c.notFoundProblem("this service does not request frames, or its client has sold the camera")
	case c.Device == market.ID{}:
		err = c.notFoundProblem(noProviderDetail)
	}
	return x, c, err
}

const noProviderDetail = "this service has no active provider"

func (c serviceCamera) notFoundProblem(detail string) error {
	return &problem{Status: http.StatusNotFound, Applied: c.Applied, Detail: detail}
}

type frameRequest struct {
	Service object `path:"service"`
	Bearer  string `header:"Authorization" doc:"Bearer and the session token."`

	session liveRequest
}

// Resolve implements huma.Resolver.
func (in *frameRequest) Resolve(c huma.Context) []error {
	in.session.Bearer = in.Bearer
	return in.session.Resolve(c)
}

type frameResponse struct {
	ContentType string `header:"Content-Type"`
	Cache       string `header:"Cache-Control"`
	Captured    string `header:"Frame-Captured" doc:"Capture time as stated by the provider, in ms of ledger time."`
	Arrived     string `header:"Frame-Arrived" doc:"Arrival at the broker, in ms of ledger time."`
	Provider    string `header:"Frame-Provider" doc:"Account of the active provider."`
	Device      string `header:"Frame-Device" doc:"ID of the camera."`
	Body        []byte
}

func (s *server) addServiceFrameRoutes() {
	registerGet(s, "camera", "/v1/services/{service}/camera", "Get the current camera of a service", func(in *struct {
		Service object `path:"service"`
	},
	) (serviceCamera, error) {
		_, c, err := s.cameraOf(market.ID(in.Service))
		return c, err
	})
	if s.options.Live == nil || s.options.Live.Frame == nil {
		return
	}
	huma.Register(s.api, huma.Operation{
		OperationID: "frame", Method: http.MethodGet, Path: "/v1/services/{service}/frame",
		Summary:                      "Get the latest frame of a camera service",
		Description:                  "For the service's client only. The token is that of /v1/topics/{topic}/live.",
		RejectUnknownQueryParameters: true,
		Responses: map[string]*huma.Response{"200": {
			Description: "An image.", Content: map[string]*huma.MediaType{"image/jpeg": {}, "image/png": {}},
		}},
	}, s.latestFrame)
}

func (s *server) latestFrame(_ context.Context, in *frameRequest) (*frameResponse, error) {
	account, err := s.authenticate(&in.session)
	if err != nil {
		return nil, err
	}
	x, c, err := s.cameraOf(market.ID(in.Service))
	switch {
	case account == 0:
		return nil, &problem{Status: http.StatusUnauthorized, Detail: "send a token, as described in /openapi.json"}
	case err != nil:
		return nil, err
	case account != x.Client:
		detail := fmt.Sprintf("only the service's client, account %d, may see its frames", x.Client)
		return nil, &problem{Status: http.StatusForbidden, Detail: detail}
	case x.Active == 0:
		return nil, c.notFoundProblem(noProviderDetail)
	}
	f, ok := s.options.Live.Frame(c.Device, market.ID(in.Service))
	if !ok {
		return nil, c.notFoundProblem(`no frame has arrived at this portal yet; for a camera at another portal, ` +
			`use that portal or "edgebft portal service watch"`)
	}
	if _, err := frameimage.ReadHeader(f.Image); err != nil { // the client's browser would decode any image
		return nil, c.notFoundProblem("the provider sent an invalid image: it must be a JPEG or PNG within the limits")
	}
	return &frameResponse{
		ContentType: "image/" + f.Format(), Cache: "no-store", Captured: formatDecimal(f.Captured), Arrived: formatDecimal(f.Arrived),
		Provider: formatDecimal(x.Active), Device: hexOf(c.Device[:]), Body: f.Image,
	}, nil
}
