// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"slices"

	"github.com/edgebft/edgebft/internal/base/strict"
	"go.yaml.in/yaml/v3"
)

// adaptSelections rewrites the parts of a suite that select cells by the overridden key.
func (o *override) adaptSelections(doc *strict.Document) {
	var dropped []string
	deleteItems(child(doc.Root, "claims"), func(claim *yaml.Node) bool {
		deleteItems(child(claim, "known"), o.invalidatesKnownResult)
		check := child(claim, "check")
		deleteItems(child(check, "except"), o.retargetMatch)
		deleteItems(child(check, "for_each"), func(key *yaml.Node) bool { return o.removesAxis(key.Value) })
		obsolete := o.retargetMatch(child(check, "of")) || o.retargetMatch(child(check, "to")) || o.retargetMatch(child(check, "where"))
		if obsolete {
			dropped = append(dropped, child(claim, "id").Value)
		}
		return obsolete
	})
	deleteItems(child(doc.Root, "thresholds"), func(t *yaml.Node) bool { return o.retargetMatch(child(t, "where")) })
	deleteItems(child(doc.Root, "known_unsteady"), o.invalidatesKnownResult)
	deleteItems(child(doc.Root, "exclude"), o.retargetMatch)
	o.retargetMatch(child(child(doc.Root, "tune"), "where"))
	figures := figureNames(doc)
	deleteItems(child(doc.Root, "figures"), func(f *yaml.Node) bool {
		if o.retargetMatch(child(f, "where")) { // these texts describe the old selection
			deleteKeys(f, func(key string) bool { return key == "title" || key == "heading" })
		}
		deleteKeys(f, func(key string) bool { return key == "published" && o.key != "seed" })
		claims := child(f, "claims")
		deleteItems(claims, func(id *yaml.Node) bool { return slices.Contains(dropped, id.Value) })
		return hasKey(f, "claims") && len(claims.Content) == 0 ||
			o.removesAxis(child(f, "x").Value) || o.removesAxis(child(f, "by").Value) ||
			o.removesAxis(child(f, "panel_by").Value)
	})
	pruneGrids(doc, figures)
	if o.key != "seed" { // published numbers apply only under the original conditions
		doc.Delete("published")
	}
}

// invalidatesKnownResult reports whether the override makes one of the suite's known failures or known unsteady cells
// obsolete. That is the case if the entry may have been measured with another value of the overridden key.
func (o *override) invalidatesKnownResult(known *yaml.Node) bool {
	where := child(known, "where")
	return o.retargetMatch(where) || !hasKey(where, o.key)
}

// removesAxis reports whether the override removes the axis at path, so that cells can no longer be selected by that
// axis.
func (o *override) removesAxis(path string) bool {
	return canonicalKey(path) != o.key && o.replaces(path) && matchableFields[path] == nil
}

// retargetMatch updates a Match so that it still selects cells after the override. It removes the values that no cell
// has any more. If no value remains, the Match selects the override's first value instead. If the override's values are
// unknown, the key is removed from the Match. The result is true in the last two cases.
func (o *override) retargetMatch(match *yaml.Node) (changed bool) {
	for i := 0; i < len(match.Content); i += 2 {
		match.Content[i].Value = canonicalKey(match.Content[i].Value)
	}
	deleteKeys(match, func(key string) bool {
		unknown := o.replaces(key) && (key != o.key || len(o.values) == 0)
		changed = changed || unknown
		return unknown
	})
	if !hasKey(match, o.key) {
		return changed
	}
	want := child(match, o.key)
	gone := func(n *yaml.Node) bool { return !slices.Contains(o.values, n.Value) }
	if deleteItems(want, gone); len(want.Content) > 0 || !gone(want) {
		return changed
	}
	want.SetString(o.values[0])
	return true
}
