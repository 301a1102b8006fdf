// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// ErrRepacking says that an event changes what is in a parcel.
var ErrRepacking = errors.New("the ledger tracks whole parcels and does not support repacking")

// Event is what an event says about one parcel.
type Event struct {
	// Parcel is its name, and BizStep that of the step without what stands before it in a URI.
	Parcel, BizStep string
	Time            time.Time
	// Anchor is for the ledger, once it has the account in ReadPoint. Its BizStep is 0 if the ledger has no such step; it has no temperature.
	Anchor market.EpcisAnchor
	// Tenths is the highest temperature in the event in tenths of °C, if there is one.
	Tenths *int
}

// event is how one is written.
type event struct {
	Type           string          `json:"type"`
	Time           string          `json:"eventTime"`
	Zone           string          `json:"eventTimeZoneOffset"`
	Action         string          `json:"action"`
	BizStep        string          `json:"bizStep"`
	Parent         string          `json:"parentID,omitempty"`
	EPCs           []string        `json:"epcList"`
	Children       []string        `json:"childEPCs,omitempty"`
	SensorElements []sensorElement `json:"sensorElementList,omitempty"`
	Error          *struct{}       `json:"errorDeclaration,omitempty"`
}

// The names of the ledger's numbers, from 1 on.
var (
	types   = []string{"ObjectEvent", "AggregationEvent", "TransactionEvent", "TransformationEvent", "AssociationEvent"}
	actions = []string{"ADD", "OBSERVE", "DELETE"}
	steps   = []string{"commissioning", "shipping", "sensor_reporting", "receiving"}
)

var (
	// standard is what may stand before the name of a step that the Core Business Vocabulary has.
	standard = regexp.MustCompile(`^(urn:epcglobal:cbv:bizstep:|(cbv:|https?://(ref|ns)\.gs1\.org/cbv/)BizStep-)`)
	zone     = regexp.MustCompile(`^[+-]((0\d|1[0-3]):[0-5]\d|14:00)$`)
	uri      = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*:[!-~]{1,500}$`)
)

// ParcelID is the ledger's id of the parcel with a name.
func ParcelID(name string) (market.ID, error) {
	if !uri.MatchString(name) {
		return market.ID{}, fmt.Errorf("%.80q is not a valid parcel name: expected a URI of 500 characters at most, like urn:epc:id:sscc:0614141.1234567890", name)
	}
	h := sha256.Sum256([]byte("BFTMKT/parcel/v1" + name))
	return market.ID(h[:len(market.ID{})]), nil
}

// readEvent returns what an event says about each of its parcels.
func readEvent(text []byte) ([]Event, error) {
	var e event
	if err := decode(text, &e); err != nil {
		return nil, err
	}
	x := Event{BizStep: standard.ReplaceAllString(e.BizStep, "")}
	if err := e.what(&x); err != nil {
		return nil, err
	}
	if err := e.when(&x); err != nil {
		return nil, err
	}
	var err error
	if x.Tenths, err = warmest(e.SensorElements); err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return nil, err
	}
	x.Anchor.EventHash = sha256.Sum256(compact.Bytes())
	names, err := e.parcels(&x.Anchor)
	if err != nil {
		return nil, err
	}
	list := make([]Event, len(names))
	for i, name := range names {
		if x.Anchor.Parent, err = ParcelID(name); err != nil {
			return nil, err
		}
		x.Parcel = name
		list[i] = x
	}
	return list, nil
}

// what reads type, action and step.
func (e *event) what(x *Event) error {
	a := &x.Anchor
	a.EventType = market.EventType(slices.Index(types, e.Type) + 1)
	a.Action = market.EventAction(slices.Index(actions, e.Action) + 1)
	a.BizStep = market.BizStep(slices.Index(steps, x.BizStep) + 1)
	packs := a.EventType == market.AggregationEvent && a.Action == market.ActionAdd
	if packs && x.BizStep == "packing" { // for the first time, or the ledger refuses it
		a.BizStep = market.Commissioning
	}
	switch {
	case a.EventType == 0:
		return fmt.Errorf("type is %.40q, and has to be one of %s", e.Type, strings.Join(types, ", "))
	case a.EventType >= market.TransformationEvent:
		return fmt.Errorf("%w: type is %s", ErrRepacking, e.Type)
	case a.Action == 0:
		return fmt.Errorf("action is %.40q, and has to be one of %s", e.Action, strings.Join(actions, ", "))
	case a.Action == market.ActionDelete:
		return fmt.Errorf("%w: action is DELETE", ErrRepacking)
	case packs && a.BizStep != market.Commissioning:
		return fmt.Errorf("%w: an AggregationEvent adds to a parcel, and its bizStep is neither commissioning nor packing", ErrRepacking)
	case x.BizStep == "repackaging" || x.BizStep == "unpacking":
		return fmt.Errorf("%w: bizStep is %s", ErrRepacking, x.BizStep)
	case e.Error != nil:
		return errors.New("errorDeclaration is not supported, because anchored events cannot be retracted: anchor the correct event")
	}
	return nil
}

// when reads the time and its zone.
func (e *event) when(x *Event) (err error) {
	if x.Time, err = time.Parse(time.RFC3339, e.Time); err != nil || x.Time.Unix() < 0 {
		return fmt.Errorf("eventTime is %.40q, and has to be like 2026-03-01T08:00:00+01:00, from 1970 on", e.Time)
	}
	there, err := time.Parse("-07:00", e.Zone)
	if err != nil || !zone.MatchString(e.Zone) {
		return fmt.Errorf("eventTimeZoneOffset is %.40q, and has to be like +01:00", e.Zone)
	}
	_, seconds := there.Zone()
	x.Anchor.EventTime, x.Anchor.ZoneMin = uint64(x.Time.UnixMilli()), int16(seconds/60)
	return nil
}

// parcels returns the names of those that the event is about. If it has a parent, the others are its contents, which go into the anchor.
func (e *event) parcels(a *market.EpcisAnchor) ([]string, error) {
	all := append(e.EPCs, e.Children...)
	if len(all) > math.MaxUint16 {
		return nil, fmt.Errorf("the event lists %d items; the limit is %d", len(all), math.MaxUint16)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	switch {
	case e.Parent == "" && (len(all) == 0 || a.EventType == market.AggregationEvent):
		return nil, errors.New("the event names no parcel: set parentID, or epcList in an ObjectEvent")
	case e.Parent == "":
		return all, nil
	case len(all) > 0:
		a.EpcCount, a.EpcRoot = uint16(len(all)), sha256.Sum256([]byte(strings.Join(all, "\n")))
	}
	return []string{e.Parent}, nil
}

// Anchors returns the transactions for an event, in their order: its step, if the ledger has that, and its temperature. Where there are both, the
// temperature stands under the SHA-256 of the event's hash, since the ledger takes each hash once.
func (e *Event) Anchors() []market.EpcisAnchor {
	var list []market.EpcisAnchor
	if s := e.Anchor.BizStep; s != 0 && s != market.SensorReporting {
		list = append(list, e.Anchor)
	}
	if e.Tenths == nil {
		return list
	}
	t := e.Anchor
	t.Action, t.BizStep, t.Disposition = market.ActionObserve, market.SensorReporting, uint16(*e.Tenths+market.TempOffset)
	if len(list) > 0 {
		t.EventHash = sha256.Sum256(t.EventHash[:])
	}
	if e.Anchor.BizStep == market.Receiving { // which ends the escrow
		return slices.Insert(list, 0, t)
	}
	return append(list, t)
}
