// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster"
)

const modelDir, modelFile = cluster.ModelDir, cluster.ModelFile

var hardwareModelKeys = []string{"topology", "costs", "transport", "loss", "cores", "nic"}

// writeHardwareModel stores the model of a resolved scenario, with copies of its files.
func writeHardwareModel(clusterDir string, s *scenario.Scenario) error {
	dir := filepath.Join(clusterDir, modelDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var model strict.Ordered
	for _, e := range s.Text() {
		var file *scenario.File
		switch given := s.Document().HasKey(e.Key); {
		case e.Key == "topology":
			file = s.EffectiveTopology()
		case e.Key == "costs" && given:
			file = s.CostsFile
		case !given || !slices.Contains(hardwareModelKeys, e.Key):
			continue
		}
		if file != nil {
			e.Value = modelDir + "/" + e.Key + ".yaml" // relative to the cluster's scenario
			if err := os.WriteFile(filepath.Join(dir, e.Key+".yaml"), file.Data, 0o644); err != nil {
				return err
			}
		}
		model = append(model, e)
	}
	text, err := yaml.Marshal(model)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, modelFile), text, 0o644)
}

// Simulation returns the resolved scenario that simulates a call of [Cluster.Load] on the hardware that
// InitOptions.Model describes. The given overrides are applied to that scenario.
func (c *Cluster) Simulation(catalog *scenario.Catalog, overrides ...string) (*scenario.Scenario, error) {
	if c.Genesis() != nil {
		return nil, errProductionLedger
	}
	doc, path := c.Resolved().Document().Clone(), filepath.Join(c.Path(modelDir), modelFile)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		if err := mergeModel(doc, path); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
	} else if !slices.ContainsFunc(overrides, func(o string) bool { return strings.HasPrefix(o, "topology=") }) {
		return nil, exit.Errorf(exit.Usage, "%s has no description of its hardware; pass --topology and --costs", c.Dir)
	}
	n, f := c.Size()
	set := []string{"mode=" + scenario.Sim, "placement=controller", fmt.Sprint("n=", n), fmt.Sprint("f=", f)}
	s, err := scenario.FromDocument(doc, slices.Concat(set, c.reconfiguredOptions(c.Record()), overrides)...)
	if err == nil {
		err = s.Resolve(catalog)
	}
	return s, exit.Wrap(exit.Usage, err)
}

func mergeModel(doc *strict.Document, path string) error {
	model, err := strict.Read(path)
	if err != nil {
		return err
	}
	for _, key := range hardwareModelKeys {
		if v := model.At(key); v != nil {
			err = errors.Join(err, doc.SetNode(key, v.Node, path))
		}
	}
	return errors.Join(err, model.Decode(scenario.Default())) // rejects misspelt keys
}

var errProductionLedger = exit.Errorf(exit.Usage, "cannot generate load: the accounts of this marketplace belong "+
	"to users, who hold their private keys; for measurements, create a cluster without --genesis")
