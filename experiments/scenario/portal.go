// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster/portalkey"
)

// portalSection defines the keys of the section "portal". They are other names for keys of "gateways", under which
// results record them.
type portalSection struct {
	Place   string          `key:"place" enum:"own,replicas" doc:"replicas (if left out): each portal shares a replica's board and fails with it; own: each portal has its own board"`
	Batch   int             `key:"batch" min:"1" max:"1024" doc:"maximum number of transactions in one HTTP request of a concentrator"`
	Delay   strict.Duration `key:"delay" max:"3600000000000" doc:"time for which a concentrator collects transactions; 0 if left out"`
	Timeout strict.Duration `key:"timeout" min:"1" max:"3600000000000" doc:"devices fail over to the next portal after twice this time without an answer"`
}

// expandPortalSection moves the values of the section "portal" to "gateways". The section implies that the scenario
// has portals. With "portals: 0", it has no effect.
func expandPortalSection(doc *strict.Document) error {
	section := doc.At("portal")
	if section == nil {
		return nil
	}
	if doc.Has("portal.count") || !section.IsMap() && section.Node.Tag == "!!int" {
		return section.Errorf("the key for the number of portals is portals, for example portals: 2")
	}
	if err := section.Decode(new(portalSection)); err != nil {
		return err
	}
	defer doc.Delete("portal")
	count := doc.At("portals")
	if count != nil && count.Node.Value == "0" {
		return nil
	}
	var implied [][2]string
	mode := doc.At("gateways.mode")
	switch {
	case mode != nil && strings.HasPrefix(mode.Node.Value, "portal"):
	case mode != nil:
		return doc.Errorf("portal", "the scenario has device gateways, not portals; configure them under gateways")
	case count == nil:
		// The number of portals stays open, because some commands have their own default.
		implied = [][2]string{{"gateways.mode", "portal"}, {"gateways.place", "replicas"}, {"workload.app", "market"}}
	}
	for _, alias := range portalkey.Aliases {
		if err := expandShorthand(doc, alias.Key, alias.Recorded, ""); err != nil {
			return err
		}
	}
	for _, pair := range implied {
		if doc.Has(pair[0]) {
			continue
		}
		if err := doc.SetNode(pair[0], section.Scalar(pair[1]).Node, ""); err != nil {
			return err
		}
	}
	return nil
}

func portalSchema() map[string]any {
	schema := strict.JSONSchema(portalSection{}, "", "settings of the portals; without the key portals, there is one portal")
	delete(schema, "$schema")
	delete(schema, "title")
	return schema
}
