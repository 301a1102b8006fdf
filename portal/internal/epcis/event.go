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

// ErrRepacking is returned for an event that changes the contents of a parcel.
var ErrRepacking = errors.New("the ledger tracks whole parcels and does not support repacking")

// Event is the part of an EPCIS event that concerns one parcel.
type Event struct {
	// Parcel is the parcel's name. BizStep is the name of the business step, without its standard URI prefix.
	Parcel, BizStep string
	Time            time.Time
	// Anchor is the ledger transaction, without a temperature. The caller must still set Anchor.ReadPoint to an account.
	// Anchor.BizStep is 0 if the ledger does not support the step.
	Anchor market.EpcisAnchor
	// Tenths is the highest temperature in the event, in tenths of °C. It is nil if the event has no temperature.
	Tenths *int
	// Skip is the reason why the event does not concern the ledger, or empty. Parcel may be empty if Skip is set.
	Skip string
	// ReadPoint is the ID of the event's read point, or empty.
	ReadPoint string

	contents      string // the literal names of the parent's children, sorted, one per line
	isUnpacking   bool
	retractionKey market.Hash // equal for an event and its error declaration
}

const errorDeclarationSkipReason = "an errorDeclaration cannot retract an event that is already in the ledger"

// event is the JSON form of an EPCIS event.
type event struct {
	Type           string          `json:"type"`
	Time           string          `json:"eventTime"`
	Zone           string          `json:"eventTimeZoneOffset"`
	Action         string          `json:"action"`
	BizStep        string          `json:"bizStep"`
	ReadPoint      any             `json:"readPoint,omitempty"` // optional, so a malformed value is ignored
	Parent         string          `json:"parentID,omitempty"`
	EPCs           []string        `json:"epcList"`
	Children       []string        `json:"childEPCs,omitempty"`
	SensorElements []sensorElement `json:"sensorElementList,omitempty"`
	Error          *struct{}       `json:"errorDeclaration,omitempty"`
}

// The EPCIS names of the ledger's enum values, which start at 1.
var (
	typeNames = []string{
		"ObjectEvent", "AggregationEvent", "TransactionEvent", "TransformationEvent", "AssociationEvent",
	}
	actionNames = []string{"ADD", "OBSERVE", "DELETE"}
	stepNames   = []string{"commissioning", "shipping", "sensor_reporting", "receiving"}
)

var (
	// cbvStepPrefixPattern matches the URI prefixes of business steps in the Core Business Vocabulary (CBV).
	cbvStepPrefixPattern = regexp.MustCompile(`^(urn:epcglobal:cbv:bizstep:|(cbv:|https?://(ref|ns)\.gs1\.org/cbv/)BizStep-)`)
	timeZonePattern      = regexp.MustCompile(`^[+-]((0\d|1[0-3]):[0-5]\d|14:00)$`)
)

// readEvent parses an EPCIS event and returns one Event for each parcel in it. If the EPCIS event is to be skipped, the
// result is a single Event.
func readEvent(text []byte) (_ []Event, err error) {
	var e event
	if err := decode(text, &e); err != nil {
		return nil, err
	}
	x := Event{BizStep: cbvStepPrefixPattern.ReplaceAllString(e.BizStep, "")}
	if point, ok := e.ReadPoint.(map[string]any); ok {
		x.ReadPoint, _ = point["id"].(string)
	}
	if x.retractionKey, err = retractionKeyOf(text); err != nil {
		return nil, err
	}
	names, badTime := e.parcels(), e.parseTime(&x)
	if len(names) == 1 {
		if x.Anchor.Parent, err = ParcelID(names[0]); err == nil {
			x.Parcel = names[0]
		}
	}
	if x.Skip = e.skipReason(names); x.Skip != "" {
		return []Event{x}, nil
	}
	if err := e.parseDetails(&x); err != nil {
		return nil, err
	}
	if x.Skip != "" {
		return []Event{x}, nil
	}
	if badTime != nil {
		return nil, badTime
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return nil, err
	}
	x.Anchor.EventHash = sha256.Sum256(compact.Bytes())
	if items := x.canonicalItems(); len(items) > math.MaxUint16 {
		return nil, fmt.Errorf("the event lists %d items; the limit is %d", len(items), math.MaxUint16)
	} else if !x.isUnpacking {
		x.Anchor.EpcCount, x.Anchor.EpcRoot = countAndHash(items)
	}
	if len(names) > EventsMost {
		return nil, errTooManyEvents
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

// retractionKeyOf returns a hash that is equal for an event and for the error declaration that retracts it. The hash
// covers only the fields that such a declaration repeats.
func retractionKeyOf(text []byte) (market.Hash, error) {
	var fields map[string]any
	if err := decode(text, &fields); err != nil {
		return market.Hash{}, err
	}
	for _, name := range []string{"errorDeclaration", "recordTime", "@context"} {
		delete(fields, name)
	}
	sorted, err := json.Marshal(fields)
	return sha256.Sum256(sorted), err
}

// skipReason returns the reason to skip an event regardless of its step, or "".
func (e *event) skipReason(parcels []string) string {
	switch kind := market.EventType(slices.Index(typeNames, e.Type) + 1); {
	case kind >= market.TransformationEvent, uriPattern.MatchString(e.Type): // extensions name their types by URI
		return fmt.Sprintf("the ledger does not track events of type %.80s", e.Type)
	case e.Error != nil:
		return errorDeclarationSkipReason
	case kind != 0 && len(parcels) == 0:
		return "the event names no parcel"
	}
	return ""
}

// parseDetails reads the type, action, step, contents and temperature into x. It sets x.Skip if the event has nothing
// that the ledger can record.
func (e *event) parseDetails(x *Event) (err error) {
	a := &x.Anchor
	a.EventType = market.EventType(slices.Index(typeNames, e.Type) + 1)
	a.Action = market.EventAction(slices.Index(actionNames, e.Action) + 1)
	a.BizStep = market.BizStep(slices.Index(stepNames, x.BizStep) + 1)
	if a.EventType == 0 {
		return fmt.Errorf("type is %.40q, but must be one of %s", e.Type, strings.Join(typeNames, ", "))
	}
	if e.Parent != "" {
		x.contents = strings.Join(e.listedIdentifiers(), "\n")
	}
	if x.Packs() && (x.BizStep == "packing" || x.BizStep == "") {
		x.BizStep, a.BizStep = "packing", market.Commissioning
	}
	x.isUnpacking = a.EventType == market.AggregationEvent && a.Action == market.ActionDelete
	// Some systems record receiving and unpacking as one event.
	if a.Action == market.ActionDelete && (!x.isUnpacking || a.BizStep != market.Receiving) {
		a.BizStep, x.Skip = 0, "the ledger does not track unpacking or deletion"
		return nil
	}
	if x.Tenths, err = maxTemperature(e.SensorElements); err != nil {
		return err
	}
	switch empty := len(x.Anchors()) == 0; {
	case empty && hasTemperatureAlarm(e.SensorElements):
		x.Skip = "the temperature alarm has no value to compare with the limit"
	case empty:
		x.Skip = "the ledger does not support this step and the event has no temperature"
	case a.Action == 0:
		return fmt.Errorf("action is %.40q, but must be one of %s", e.Action, strings.Join(actionNames, ", "))
	}
	return nil
}

// parseTime reads the time and its zone.
func (e *event) parseTime(x *Event) (err error) {
	if x.Time, err = time.Parse(time.RFC3339, e.Time); err != nil || x.Time.Unix() < 0 {
		return fmt.Errorf("eventTime is %.40q, but must have the form 2026-03-01T08:00:00+01:00 and not precede 1970", e.Time)
	}
	offset, err := time.Parse("-07:00", e.Zone)
	if err != nil || !timeZonePattern.MatchString(e.Zone) {
		return fmt.Errorf("eventTimeZoneOffset is %.40q, but must have the form +01:00", e.Zone)
	}
	_, seconds := offset.Zone()
	x.Anchor.EventTime, x.Anchor.ZoneMin = uint64(x.Time.UnixMilli()), int16(seconds/60)
	return nil
}

// listedIdentifiers returns the identifiers in epcList and childEPCs, sorted and without duplicates.
func (e *event) listedIdentifiers() []string {
	all := slices.Concat(e.EPCs, e.Children)
	slices.Sort(all)
	return slices.Compact(all)
}

// parcels returns the names of the event's parcels: its parent, or else the listed identifiers.
func (e *event) parcels() []string {
	switch {
	case e.Parent != "":
		return []string{e.Parent}
	case e.Type == "AggregationEvent":
		return nil
	}
	return e.listedIdentifiers()
}

// Anchors returns the ledger transactions for an event, in submission order. One transaction records the business step,
// if the ledger supports that step, and another records the temperature. The ledger accepts each event hash only once,
// so if both transactions exist, the temperature's transaction uses the SHA-256 of the event's hash.
func (e *Event) Anchors() []market.EpcisAnchor {
	var list []market.EpcisAnchor
	if s := e.Anchor.BizStep; s != 0 && s != market.SensorReporting {
		list = append(list, e.Anchor)
		if e.Anchor.EventType == market.AggregationEvent && s != market.Commissioning {
			list[0].Action = market.ActionObserve // the ledger records the step, but no change of contents
		}
	}
	if e.Tenths == nil {
		return list
	}
	t := e.Anchor
	t.Action, t.BizStep, t.Disposition = market.ActionObserve, market.SensorReporting, uint16(*e.Tenths+market.TempOffset)
	if len(list) > 0 {
		t.EventHash = sha256.Sum256(t.EventHash[:])
	}
	if e.Anchor.BizStep == market.Receiving { // the temperature must come first, because receiving settles the escrow
		return slices.Insert(list, 0, t)
	}
	return append(list, t)
}
