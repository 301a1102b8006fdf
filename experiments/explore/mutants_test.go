// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// tailOnlyAuth accepts a Chain reply if the MAC of the tail, which is the last one, is valid.
type tailOnlyAuth struct{ protocols.Auth }

func (a tailOnlyAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	return p.Type == chain.TagResp && p.Index < p.Size-1 || a.Auth.VerifyPart(p, index, size)
}

func runFieldsCampaign(t *testing.T, e protocols.Entry, seeds int) Summary {
	c := simCatalog(e)
	sp, err := NewSpace(c, e.Name, "fields")
	require.NoError(t, err)
	campaign := Campaign{Space: sp, NewRunner: func() Runner { return NewSimulator(c) }, First: 1, Seeds: seeds}
	sum, err := campaign.Run(context.Background())
	require.NoError(t, err)
	return sum
}

// The tail must renew a MAC that the message table does not declare. A correct client then rejects the reply for the
// MAC of another replica, and the summary names the field.
func TestForgedChainReplyIsFoundOrReportedAsUnauthentic(t *testing.T) {
	testenv.Slow(t)
	correct, err := catalog.Protocols().Lookup("chain")
	require.NoError(t, err)
	broken := *correct
	broken.NewClient = func(c *protocols.Config) protocols.Client {
		return zoo.Client(zoo.Rule{Auth: func(inner protocols.Auth) protocols.Auth { return tailOnlyAuth{inner} }}, correct.NewClient(c))
	}
	sum := runFieldsCampaign(t, broken, 300)
	require.Len(t, sum.Findings, 1)
	require.Equal(t, Violation, sum.Findings[0].Outcome.Verdict)

	sum = runFieldsCampaign(t, *correct, 300)
	require.Empty(t, sum.Findings)
	require.Contains(t, sum.Gaps.Unauthenticated, "CHAIN-RESP.Result")
	require.NotContains(t, sum.Gaps.Unauthenticated, "ABORT.Reason")
}
