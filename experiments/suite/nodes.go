// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"iter"
	"slices"

	"go.yaml.in/yaml/v3"
)

// These functions edit the YAML of a suite that has been decoded, and so has the expected shape. They take single keys,
// which may contain dots, whereas in the paths of strict.Document a dot separates two keys.

// mappingEntries iterates over a mapping.
func mappingEntries(m *yaml.Node) iter.Seq2[string, *yaml.Node] {
	return func(yield func(string, *yaml.Node) bool) {
		for pair := range slices.Chunk(m.Content, 2) {
			if !yield(pair[0].Value, pair[1]) {
				return
			}
		}
	}
}

// child returns the value of a key, or a detached empty mapping if the key is absent.
func child(m *yaml.Node, key string) *yaml.Node {
	for k, value := range mappingEntries(m) {
		if k == key {
			return value
		}
	}
	return &yaml.Node{Kind: yaml.MappingNode}
}

func hasKey(m *yaml.Node, key string) bool { return slices.Contains(m.Content, child(m, key)) }

// setKey sets a key of a mapping and moves it to the end.
func setKey(m *yaml.Node, key string, value *yaml.Node) {
	deleteKeys(m, func(k string) bool { return k == key })
	m.Content = append(m.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key}, value)
}

func deleteKeys(m *yaml.Node, drop func(key string) bool) {
	var kept []*yaml.Node
	for pair := range slices.Chunk(m.Content, 2) {
		if !drop(pair[0].Value) {
			kept = append(kept, pair...)
		}
	}
	m.Content = kept
}

func deleteItems(list *yaml.Node, drop func(*yaml.Node) bool) {
	list.Content = slices.DeleteFunc(list.Content, drop)
}

// clearPositions removes the line and column numbers from a YAML tree that is not from the suite file, so that errors
// do not cite a wrong line of that file.
func clearPositions(n *yaml.Node) {
	n.Line, n.Column = 0, 0
	for _, c := range n.Content {
		clearPositions(c)
	}
}
