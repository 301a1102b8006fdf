// SPDX-License-Identifier: Apache-2.0

// Package clusterclient connects a client process to a running cluster. Call [Dial] with an identity, then
// [Conn.Invoke] from any goroutine. A caller that must recover a result after its own crash uses a [Session] instead.
// It stores the request key from [Session.Next] before it invokes the operation, and calls [Resend] after the restart.
//
// Package client and the HTTP gateway use this whole API. The load generator and the portal, which run their own kinds
// of nodes, create their hosts with package cluster; the portal then calls [AddPool].
package clusterclient
