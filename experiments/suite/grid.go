// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/base/strict"
	"go.yaml.in/yaml/v3"
)

// PartsOf returns the figures that make up a figure of kind "grid". For any other kind, it returns f itself.
func (s *Suite) PartsOf(f *Figure) []Figure {
	if f.Kind != "grid" {
		return []Figure{*f}
	}
	var parts []Figure
	for _, name := range f.Of {
		for _, part := range s.Figures {
			if part.FigureName() == name && part.Kind != "grid" {
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// checkGrids rejects a grid figure if one of its parts is unknown, is repeated, or is itself a grid.
func (s *Suite) checkGrids() error {
	var plain []string
	for _, f := range s.Figures {
		if f.Kind != "grid" {
			plain = append(plain, f.FigureName())
		}
	}
	for i, f := range s.Figures {
		at := fmt.Sprintf("figures[%d].of", i)
		for j, name := range f.Of {
			if !slices.Contains(plain, name) {
				return s.doc.Errorf(at, "%q is not a figure that a grid can include%s", name, strict.Suggest(name, plain))
			}
			if slices.Contains(f.Of[:j], name) {
				return s.doc.Errorf(at, "%s is given twice", name)
			}
		}
	}
	return nil
}

// pruneGrids updates the grid figures after an override. It removes each grid's references to figures that were removed
// or renamed, and deletes the grids that become empty. The parameter "before" holds the original figure names.
func pruneGrids(doc *strict.Document, before []string) {
	after := figureNames(doc)
	deleteItems(child(doc.Root, "figures"), func(f *yaml.Node) bool {
		parts := child(f, "of")
		had := len(parts.Content)
		deleteItems(parts, func(name *yaml.Node) bool {
			return slices.Contains(before, name.Value) && !slices.Contains(after, name.Value)
		})
		return had > 0 && len(parts.Content) == 0
	})
}

func figureNames(doc *strict.Document) (names []string) {
	for _, f := range child(doc.Root, "figures").Content {
		names = append(names, (&Figure{Name: child(f, "name").Value, Kind: child(f, "kind").Value}).FigureName())
	}
	return names
}
