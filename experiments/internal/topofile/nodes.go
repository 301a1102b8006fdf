// SPDX-License-Identifier: Apache-2.0

package topofile

import "go.yaml.in/yaml/v3"

func scalar(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

// lookup returns the value of a key in a mapping, or nil. Unlike a path of strict.Document, the key may contain dots.
func lookup(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return nil
}

// child is like lookup, but adds an empty mapping if the key is missing.
func child(mapping *yaml.Node, key string) *yaml.Node {
	value := lookup(mapping, key)
	if value == nil {
		value = &yaml.Node{Kind: yaml.MappingNode}
		mapping.Content = append(mapping.Content, scalar(key), value)
	}
	return value
}

// copyNode returns a deep copy.
func copyNode(n *yaml.Node) *yaml.Node {
	c := *n
	c.Content = nil
	for _, part := range n.Content {
		c.Content = append(c.Content, copyNode(part))
	}
	return &c
}
