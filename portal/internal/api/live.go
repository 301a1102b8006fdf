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

// Live are readings as they come, for those who speak no MQTT.
type Live struct {
	// Follow returns what comes on a topic from now on. It is nil behind a Mosquitto.
	Follow func(topic market.ID) (readings <-chan string, stop func())
	// Frame, if set, returns the latest frame that a camera has published for a service.
	Frame func(camera, service market.ID) (feed.Frame, bool)
	// Now is the time by which access ends.
	Now func() uint64
	// Scheme checks the signatures of accounts.
	Scheme protocols.AppScheme
	// Name is how people reach this portal, if that is not by its own address: portal.example, or portal.example:8443.
	Name string
	// Certified, if given, says whether a name is in the certificate.
	Certified func(name string) bool
}

type liveQuestion struct {
	Topic  object `path:"topic"`
	Token  string `query:"token" doc:"Session token, for clients that cannot set a header."`
	Bearer string `header:"Authorization" doc:"Bearer and the token. Public topics need none."`
	Last   string `header:"Last-Event-ID" doc:"Readings are not stored, so a resumed stream begins with a resync event."`

	host   string
	secure bool
	local  net.Addr
}

// Resolve implements huma.Resolver.
func (in *liveQuestion) Resolve(c huma.Context) []error {
	in.host, in.secure = c.Host(), c.TLS() != nil
	in.local, _ = c.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return nil
}

func (s *server) addLive() {
	if s.o.Live == nil || s.o.Live.Follow == nil {
		return
	}
	s.addLivePurchases()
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
	}, func(ctx context.Context, in *liveQuestion) (*huma.StreamResponse, error) {
		account, err := s.visitor(in)
		if err != nil {
			return nil, err
		}
		topic := market.ID(in.Topic)
		if may, known := s.mayRead(account, topic); !known {
			return nil, absent("topic", found{Applied: s.ledger.Applied()})
		} else if !may && account == 0 {
			return nil, &problem{Status: http.StatusUnauthorized, Detail: "these readings require purchased access: send a token, as described in /openapi.json"}
		} else if !may {
			return nil, &problem{Status: http.StatusForbidden, Detail: fmt.Sprintf("account %d has no access to this topic now: buy it first", account)}
		}
		who := address(ctx)
		if err := s.openStream(who); err != nil {
			return nil, err
		}
		return &huma.StreamResponse{Body: func(c huma.Context) {
			defer s.streams.close(who)
			r, w := humago.Unwrap(c)
			if write := s.begin(w, r, "live"); write != nil {
				if in.Last != "" && !write([]byte("event: "+resync+"\ndata: readings may have been missed\n\n")) {
					return
				}
				s.live(r.Context(), write, account, topic)
			}
		}}, nil
	})
}

// live writes readings as long as the account has access, the client reads, and the portal runs.
func (s *server) live(ctx context.Context, write func([]byte) bool, account uint64, topic market.ID) {
	readings, stop := s.o.Live.Follow(topic)
	defer stop()
	// A message may be any text; as data of an event, each of its lines needs a name.
	lines := strings.NewReplacer("\r\n", "\ndata: ", "\n", "\ndata: ", "\r", "\ndata: ")
	beat := s.o.After(s.o.Beat)
	for {
		text := ": here\n\n"
		select {
		case reading := <-readings:
			text = "data: " + lines.Replace(strings.ToValidUTF8(reading, "\uFFFD")) + "\n\n"
		case <-beat:
			beat = s.o.After(s.o.Beat)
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
	now := s.o.Live.Now()
	s.ledger.View(func(v *ledger.View) {
		_, known = v.Topic(topic)
		may = v.AccessCheck(topic, account, now)
	})
	return may, known
}

// visitor returns the account that signed the token, or 0 if there is none.
func (s *server) visitor(in *liveQuestion) (uint64, error) {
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
	origins := s.o.Live.origins(in)
	if origins == nil {
		return refuse("%q is not a configured address of this portal: the operator can add it with --name", in.host)
	}
	if now := s.o.Live.Now(); x.End <= now || x.End-now > feed.PassMS {
		return refuse("the token expires at ledger time %d ms, and the current time is %d: sign one that expires within the next hour", x.End, now)
	}
	var chain uint32
	var account market.Account
	s.ledger.View(func(v *ledger.View) {
		chain = v.Chain()
		account, _ = v.Account(x.Account)
	})
	for _, origin := range origins {
		if account.Key != (market.Key{}) && x.SignedBy(s.o.Live.Scheme, account.Key, chain, origin) {
			return x.Account, nil
		}
	}
	return refuse("the token is not signed with the key of account %d for chain %d and the portal at %s", x.Account, chain, in.host)
}

// origins are those of this portal that a client can mean who wrote its address like that. What was signed for any other one, at another
// port of this machine for instance, would be used here by somebody else.
func (l *Live) origins(in *liveQuestion) []string {
	if l.Name != "" && strings.EqualFold(in.host, l.Name) {
		return []string{"https://" + in.host, "http://" + in.host} // a proxy may have made one of the other
	}
	protocol, usual := "http", "80"
	if in.secure {
		protocol, usual = "https", "443"
	}
	host, port, err := net.SplitHostPort(in.host)
	if err != nil {
		host, port = strings.Trim(in.host, "[]"), usual
	}
	at, ok := in.local.(*net.TCPAddr)
	if !ok || port != strconv.Itoa(at.Port) {
		return nil
	}
	if at.IP.Equal(net.ParseIP(host)) || at.IP.IsLoopback() && host == "localhost" ||
		l.Name != "" && strings.EqualFold(host, l.Name) || l.Certified != nil && l.Certified(host) {
		return []string{protocol + "://" + in.host}
	}
	return nil
}
