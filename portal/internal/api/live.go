// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Live provides live readings to clients that do not use MQTT.
type Live struct {
	// Follow subscribes to the future readings of a topic. It is nil if the broker is Mosquitto.
	Follow func(topic market.ID) (readings <-chan string, stop func())
	// Frame, if set, returns the latest frame that a camera has published for a service.
	Frame func(camera, service market.ID) (feed.Frame, bool)
	// Now returns the ledger time against which access is checked for expiry.
	Now func() uint64
	// Scheme checks the signatures of accounts.
	Scheme protocols.AppScheme
	// Name is the portal's public host name, such as portal.example or portal.example:8443. It is needed if clients reach
	// the portal under a name other than the address on which it listens.
	Name string
	// Certified, if set, reports whether the portal's TLS certificate covers a host name.
	Certified func(name string) bool
}

type liveRequest struct {
	Topic  object `path:"topic"`
	Token  string `query:"token" doc:"Session token, for clients that cannot set a header."`
	Bearer string `header:"Authorization" doc:"Bearer and the token. Public topics need none."`
	Last   string `header:"Last-Event-ID" doc:"Readings are not stored, so a resumed stream begins with a resync event."`

	host      string
	usesTLS   bool
	localAddr net.Addr
}

// Resolve implements huma.Resolver.
func (in *liveRequest) Resolve(c huma.Context) []error {
	in.host, in.usesTLS = c.Host(), c.TLS() != nil
	in.localAddr, _ = c.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return nil
}

func (s *server) addLiveRoutes() {
	if s.options.Live == nil || s.options.Live.Follow == nil {
		return
	}
	s.addLivePurchaseRoutes()
	huma.Register(s.api, huma.Operation{
		OperationID: "live", Method: http.MethodGet, Path: "/v1/topics/{topic}/live", Summary: "Stream the live readings of a device",
		Description: "Server-sent events, each with a reading as data, for an account that has access. The event ended " +
			"means that access has expired. The token is account u64, end u64 and a signature, in base64url. " +
			"The account's key signs edgebft/session/v1, chain u32, the length of the portal's origin as u16, " +
			"the origin, account and end; the end must be within one hour of ledger time. Origin is the scheme " +
			"and host of the portal: https://portal.example.",
		RejectUnknownQueryParameters: true,
		Responses: map[string]*huma.Response{"200": {
			Description: "An unbounded event stream.", Content: map[string]*huma.MediaType{"text/event-stream": {}},
		}},
	}, func(ctx context.Context, in *liveRequest) (*huma.StreamResponse, error) {
		account, err := s.authenticate(in)
		if err != nil {
			return nil, err
		}
		topic := market.ID(in.Topic)
		if may, known := s.mayRead(account, topic); !known {
			return nil, notFound("topic", recordMeta{Applied: s.ledger.Applied()})
		} else if !may && account == 0 {
			return nil, &problem{Status: http.StatusUnauthorized, Detail: "these readings require purchased access: send a token, as described in /openapi.json"}
		} else if !may {
			return nil, &problem{Status: http.StatusForbidden, Detail: fmt.Sprintf("account %d has no access to this topic now: buy it first", account)}
		}
		client := clientAddress(ctx)
		if err := s.acquireStreamSlot(client); err != nil {
			return nil, err
		}
		return &huma.StreamResponse{Body: func(c huma.Context) {
			defer s.streamLimits.release(client)
			r, w := humago.Unwrap(c)
			if write := s.startStream(w, r, "live"); write != nil {
				if in.Last != "" && !write([]byte("event: "+resync+"\ndata: readings may have been missed\n\n")) {
					return
				}
				s.streamReadings(r.Context(), write, account, topic)
			}
		}}, nil
	})
}

// streamReadings writes readings until the account's access ends, the client disconnects or the portal stops.
func (s *server) streamReadings(ctx context.Context, write func([]byte) bool, account uint64, topic market.ID) {
	readings, stop := s.options.Live.Follow(topic)
	defer stop()
	// A reading may have several lines, and each line of a server-sent event needs its own "data:" prefix.
	lines := strings.NewReplacer("\r\n", "\ndata: ", "\n", "\ndata: ", "\r", "\ndata: ")
	heartbeat := s.options.After(s.options.Beat)
	for {
		text := ": here\n\n"
		select {
		case reading := <-readings:
			text = "data: " + lines.Replace(strings.ToValidUTF8(reading, "\uFFFD")) + "\n\n"
		case <-heartbeat:
			heartbeat = s.options.After(s.options.Beat)
		case <-ctx.Done():
			return
		}
		var may bool
		if s.ledger.WhenTrusted(ctx, func() { may, _ = s.mayRead(account, topic) }) != nil {
			return
		}
		if !may {
			write([]byte("event: ended\ndata: the access is over\n\n"))
			return
		}
		if !write([]byte(text)) {
			return
		}
	}
}

func (s *server) mayRead(account uint64, topic market.ID) (may, known bool) {
	now := s.options.Live.Now()
	s.ledger.View(func(v *ledger.View) {
		_, known = v.Topic(topic)
		may = v.AccessCheck(topic, account, now)
	})
	return may, known
}

// authenticate returns the account that signed the request's token, or 0 if the request has no token.
func (s *server) authenticate(in *liveRequest) (uint64, error) {
	token := in.Token
	if bearer, ok := strings.CutPrefix(in.Bearer, "Bearer "); ok {
		token = bearer
	}
	if token == "" {
		return 0, nil
	}
	refuse := func(format string, args ...any) (uint64, error) {
		return 0, &problem{Status: http.StatusUnauthorized, Detail: fmt.Sprintf(format, args...)}
	}
	x, err := feed.ParseToken(token)
	if err != nil {
		return refuse("%v", err)
	}
	origins := s.options.Live.acceptedOrigins(in)
	if origins == nil {
		return refuse("%q is not a configured address of this portal: the operator can add it with --name", in.host)
	}
	if now := s.options.Live.Now(); x.End <= now || x.End-now > feed.PassMS {
		return refuse("the token expires at ledger time %d ms, and the current time is %d: sign one that expires within the next hour", x.End, now)
	}
	var chain uint32
	var account market.Account
	s.ledger.View(func(v *ledger.View) {
		chain = v.Chain()
		account, _ = v.Account(x.Account)
	})
	for _, origin := range origins {
		if account.Key != (market.Key{}) && x.SignedBy(s.options.Live.Scheme, account.Key, chain, origin) {
			return x.Account, nil
		}
	}
	return refuse("the token is not signed with the key of account %d for chain %d and the portal at %s", x.Account, chain, in.host)
}

// acceptedOrigins returns the origins of this portal that match the request's Host header, or nil if the header names
// another server. Accepting any other origin, even another port of this machine, would let the server at that origin
// replay its clients' tokens here.
func (l *Live) acceptedOrigins(in *liveRequest) []string {
	if l.Name != "" && strings.EqualFold(in.host, l.Name) {
		return []string{"https://" + in.host, "http://" + in.host} // a proxy may have changed the scheme
	}
	protocol, defaultPort := "http", "80"
	if in.usesTLS {
		protocol, defaultPort = "https", "443"
	}
	host, port, err := net.SplitHostPort(in.host)
	if err != nil {
		host, port = strings.Trim(in.host, "[]"), defaultPort
	}
	at, ok := in.localAddr.(*net.TCPAddr)
	if !ok || port != strconv.Itoa(at.Port) {
		return nil
	}
	if at.IP.Equal(net.ParseIP(host)) || at.IP.IsLoopback() && host == "localhost" ||
		l.Name != "" && strings.EqualFold(host, l.Name) || l.Certified != nil && l.Certified(host) {
		return []string{protocol + "://" + in.host}
	}
	return nil
}
