// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"fmt"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/base/ratetrace"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// EmbedTraces returns a topology file that includes the rate traces that it names, so that [Parse] needs no other file.
// Their paths are relative to the directory of file. A topology without such traces is returned unchanged.
func EmbedTraces(file string, data []byte) ([]byte, error) {
	doc, err := strict.Parse(file, data)
	if err != nil || !doc.Has("uplinks") {
		return data, nil // Parse reports the error
	}
	changed := false
	p := newParser(file, data)
	p.readTrace = func(uplink, direction, path string) ([]ratetrace.Step, error) {
		if !filepath.IsAbs(path) {
			path = filepath.Join(filepath.Dir(file), path)
		}
		steps, err := ratetrace.Read(path, direction)
		if err != nil {
			return nil, err
		}
		kinds := doc.At("uplinks").Node.Content
		for i := 0; i < len(kinds); i += 2 {
			if kinds[i].Value == uplink {
				kinds[i+1].Content = append(kinds[i+1].Content, scalar(direction+"_steps"), scalar(ratetrace.Encode(steps)))
			}
		}
		changed = true
		return steps, nil
	}
	p.parseTopology()
	if p.reader.Err() != nil || !changed {
		return data, p.reader.Err()
	}
	if data, err = yaml.Marshal(doc.Root); len(data) > strict.MaxFile {
		return nil, fmt.Errorf("%s: with its rate traces, the topology takes %d bytes, and the limit is %d; shorten the traces",
			file, len(data), strict.MaxFile)
	}
	return data, err
}

func scalar(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }
