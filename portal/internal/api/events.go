// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// eventTypes lists all event types.
var eventTypes = slices.Concat([]string{
	ledger.AccountOpened, ledger.Transferred, ledger.DeviceRegistered, ledger.DeviceDescribed, ledger.DeviceCheckedIn,
	ledger.DeviceCheckedOut, ledger.DeviceSold, ledger.DeviceRevoked, ledger.DeviceRekeyed, ledger.ReadingAppended, ledger.AuctionOpened,
	ledger.AuctionRevealing, ledger.PaymentDue, ledger.AuctionAwarded, ledger.KeyDelivered, ledger.KeyWithheld, ledger.AuctionCancelled,
	ledger.AuctionFailed, ledger.BidPlaced, ledger.BidTopped, ledger.BidRevealed, ledger.BidWon, ledger.BidLost,
	ledger.BidForfeited, ledger.TopicOffered, ledger.AccessBought, ledger.AccessGranted, ledger.AccessEnded,
	ledger.ServicePosted, ledger.ServiceEnded, ledger.ProviderSelected, ledger.OfferMade, ledger.OfferWithdrawn,
	ledger.VerdictGiven, ledger.ChannelOpened, ledger.ChannelSettling, ledger.ChannelClosed,
	ledger.GatewaySet, ledger.TopicSuspended,
}, ledger.ChargingEvents, ledger.EnergyEvents, ledger.ParcelEvents, ledger.CoverEvents, ledger.FirmwareEvents,
	ledger.FederationEvents)

// happening is the JSON form of an event. Fields that do not apply to its type are omitted.
type happening struct {
	Type         string
	Applied      uint64         `doc:"Height of the operation that caused the event."`
	Time         uint64         `doc:"In ms of the ledger's time."`
	Account      uint64         `json:"account,omitempty" doc:"Primary account of the event: sender, owner, bidder, buyer or provider."`
	Counterparty uint64         `json:"counterparty,omitempty"`
	Third        uint64         `json:"third,omitempty" doc:"The buyer who waits for a parcel, the consignee of a shipment, the previous gateway, or the device's account of a channel."`
	Device       market.ID      `json:"device,omitempty"`
	Object       market.ID      `json:"object,omitempty" doc:"The auction, topic, service, channel, session, slot, parcel, insurance policy or model."`
	Amount       uint64         `json:"amount,omitempty"`
	Until        uint64         `json:"until,omitempty" doc:"A deadline or end, in ms of the ledger's time."`
	Epoch        uint32         `json:"epoch,omitempty"`
	Verdict      market.Verdict `json:"verdict,omitempty"`
	Market       *uint32        `json:"market,omitempty" doc:"For energy events, market and slot are the decoded object."`
	Slot         *uint64        `json:"slot,omitempty"`
	Side         market.Side    `json:"side,omitempty"`
	Wh           int64          `json:"wh,omitempty"`
	Temp         int32          `json:"temp,omitempty" doc:"In tenths of °C."`
	Number       uint64         `json:"number,omitempty" doc:"The connector, revision, event of a parcel, count of excursions, reading, version, feature, or nonce of a remote payment."`
	Chain        uint32         `json:"chain,omitempty" doc:"The other ledger of a federation."`
	Reason       string         `json:"reason,omitempty" doc:"Why a remote payment was returned."`
}

func toEventJSON(e *ledger.Event) happening {
	x := happening{
		e.Type, e.Applied, e.Time, e.Account, e.Counterparty, e.Third, e.Device, e.Object, e.Amount, e.Until, e.Epoch, e.Verdict,
		nil, nil, e.Side, e.Wh, e.Temp, e.Number, e.Chain, e.Reason,
	}
	if slices.Contains(ledger.EnergyEvents, e.Type) {
		place, slot := market.SlotOf(e.Object)
		x.Market, x.Slot = &place, &slot
	}
	return x
}

// resync is the type of the event that a client receives if it has missed events that are no longer stored.
const resync = ledger.Resync

// eventFilter selects the events that a client receives.
type eventFilter struct {
	Account number   `query:"account" doc:"Events that concern an account, on either side."`
	Device  object   `query:"device" doc:"Events of a device, and firmware that is announced for its model."`
	Object  object   `query:"object" doc:"An auction, topic, service, channel, session, parcel, insurance policy or model; or a slot: market u32, slot u64 and four zero bytes."`
	Type    []string `query:"type" doc:"One or more types, separated by commas."`
	After   string   `query:"after" doc:"Start after this event ID, or after the applied value of a response. By default only new events are sent."`
	Last    string   `header:"Last-Event-ID" doc:"Sent by browsers to resume a stream; takes precedence over after."`

	model *market.ID // the model of Device, if the ledger had that device when the stream started
}

func (in *eventFilter) matches(e *ledger.Event) bool {
	if e.Type == resync {
		return true
	}
	return (!in.Account.Given || e.Concerns(in.Account.Value)) &&
		(in.Device == object{} || e.Device == market.ID(in.Device) || e.Type == ledger.FirmwareAnnounced && in.model != nil && e.Object == *in.model) &&
		(in.Object == object{} || e.Object == market.ID(in.Object)) &&
		(len(in.Type) == 0 || slices.Contains(in.Type, e.Type))
}

// startPosition returns the position after which the stream starts.
func (in *eventFilter) startPosition(last ledger.Place) (ledger.Place, error) {
	id := in.Last
	setDefault(&id, in.After)
	if id == "" {
		return last, nil
	}
	applied, index, exact := strings.Cut(id, ".")
	p := ledger.Place{Index: 1<<31 - 1} // after all events of the transaction
	var err error
	if p.Applied, err = strconv.ParseUint(applied, 10, 64); err == nil && exact {
		p.Index, err = strconv.Atoi(index)
	}
	if err != nil || p.Index < 0 {
		return p, invalidRequest("%q is neither the id of an event, like 12.0, nor a number of applied operations", id)
	}
	return p, nil
}

func (s *server) addEventRoutes() {
	huma.Register(s.api, huma.Operation{
		OperationID: "events", Method: http.MethodGet, Path: "/v1/events", Summary: "Stream ledger events",
		Description: "Server-sent events, whose data follow the schema Happening. A resync event means that events were " +
			"missed or ledger time has paused: reload your state. Types: " + strings.Join(eventTypes, ", ") + ".",
		RejectUnknownQueryParameters: true,
		Responses: map[string]*huma.Response{"200": {
			Description: "An unbounded event stream.",
			Content:     map[string]*huma.MediaType{"text/event-stream": {Schema: s.api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[happening](), true, "")}},
		}},
	}, func(ctx context.Context, in *eventFilter) (*huma.StreamResponse, error) {
		for _, t := range in.Type {
			if !slices.Contains(eventTypes, t) {
				return nil, invalidRequest("unknown event type %q%s; the types are %s", t, protocols.Suggest(t, eventTypes), strings.Join(eventTypes, ", "))
			}
		}
		place, err := in.startPosition(s.ledger.LastEvent())
		if err != nil {
			return nil, err
		}
		s.ledger.View(func(v *ledger.View) {
			if d, ok := v.Device(market.ID(in.Device)); ok {
				in.model = &d.Model
			}
		})
		client := clientAddress(ctx)
		if err := s.acquireStreamSlot(client); err != nil {
			return nil, err
		}
		return &huma.StreamResponse{Body: func(c huma.Context) {
			defer s.streamLimits.release(client)
			r, w := humago.Unwrap(c)
			if write := s.startStream(w, r, eventID(place)); write != nil {
				s.streamEvents(r.Context(), write, in, place)
			}
		}}, nil
	})
}

// acquireStreamSlot counts a stream against the client's limit. On success, the caller must call s.streamLimits.release
// later.
func (s *server) acquireStreamSlot(client string) error {
	if s.streamLimits.tryAcquire(client, s.options.Streams) {
		return nil
	}
	return &problem{
		Status: http.StatusTooManyRequests, retryAfter: s.options.Beat,
		Detail: fmt.Sprintf("%d streams are open from your address: close one, or share one between the tabs of a browser", s.options.Streams),
	}
}

// startStream writes the headers of a stream and an initial event ID. A client resumes from that ID if it reconnects
// before receiving an event.
//
// The returned function writes to the stream, and returns false once the client has disconnected or stopped reading.
// The function is nil for a HEAD request, or if the first write failed.
func (s *server) startStream(w http.ResponseWriter, r *http.Request, id string) (write func([]byte) bool) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // a buffering proxy would delay events
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	control := http.NewResponseController(w)
	write = func(b []byte) bool {
		_ = control.SetWriteDeadline(time.Now().Add(s.options.Slow))
		_, err := w.Write(b)
		return err == nil && control.Flush() == nil
	}
	greeting := ": connected"
	if r.Header.Get("Accept") == "text/event-stream" && r.Header.Get("Last-Event-ID") == "" && !r.URL.Query().Has("after") {
		greeting = "event: connected\ndata:" // some EventSource libraries ignore the ID of an event without data
	}
	if !write([]byte("id: " + id + "\n" + greeting + "\n\n")) {
		return nil
	}
	return write
}

// streamEvents writes events until the client disconnects.
func (s *server) streamEvents(ctx context.Context, write func([]byte) bool, in *eventFilter, place ledger.Place) {
	heartbeat := s.options.After(s.options.Beat)
	for {
		changed := s.ledger.Changed()
		for {
			var events []ledger.Event
			var next ledger.Place
			var complete bool
			if !s.ledger.IfTrusted(func() {
				if events, next, complete = s.ledger.Events(place, 100, in.matches); !complete {
					next, events = s.ledger.LastEvent(), nil // skip the events; the client reloads its state
				}
			}) {
				break // heartbeats continue
			}
			var b []byte
			if !complete {
				b = fmt.Appendf(b, "event: %s\nid: %s\ndata: {\"applied\":\"%d\"}\n\n", resync, eventID(next), next.Applied)
			}
			for i := range events {
				b = fmt.Appendf(b, "event: %s\nid: %s\ndata: ", events[i].Type, eventID(events[i].Place))
				b = append(plain.Append(b, toEventJSON(&events[i])), "\n\n"...)
			}
			if len(b) > 0 && !write(b) {
				return
			}
			if next == place {
				break
			}
			place = next
		}
		select {
		case <-changed:
		case <-heartbeat:
			// The heartbeat advances the client's event ID past the events that the filter has dropped. Otherwise the ID
			// would eventually be too old to resume from.
			if !write(fmt.Appendf(nil, ": %d\nid: %s\n\n", s.ledger.Applied(), eventID(place))) {
				return
			}
			heartbeat = s.options.After(s.options.Beat)
		case <-ctx.Done():
			return
		}
	}
}

func eventID(p ledger.Place) string { return fmt.Sprintf("%d.%d", p.Applied, p.Index) }
