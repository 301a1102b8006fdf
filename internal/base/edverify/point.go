// SPDX-License-Identifier: Apache-2.0

package edverify

import "encoding/hex"

// The curve is -x² + y² = 1 + dx²y², with d = -121665/121666.
var (
	zero, one    = element{}, fromBytes([32]byte{1})
	curveD       = elementFromHex("a3785913ca4deb75abd841414d0a700098e879777940c78c73fe6f2bee6c0352")
	twiceD       = elementFromHex("59f1b226949bd6eb56b183829a14e00030d1f3eef2808e19e7fcdf56dcd90624")
	sqrtMinusOne = elementFromHex("b0a00e4a271beec478e42fad0618432fa7d7fb3d99004d2b0bdfc14f8024832b")

	identity = point{y: one, z: one}
)

func elementFromHex(littleEndian string) element {
	b, _ := hex.DecodeString(littleEndian) // invalid hex leaves b too short, so the conversion below panics
	return fromBytes([32]byte(b))
}

func equal(x, y *element) bool { return toBytes(*x) == toBytes(*y) }

// point is (x/z, y/z) in extended coordinates, with t = xy/z. The formulas below are complete: they hold for all pairs of
// points, including those of small order.
type point struct{ x, y, z, t element }

// addend is an affine point in the form that is cheapest to add: y+x, y-x and 2dxy.
type addend struct{ sum, difference, product element }

func (a *addend) set(x, y *element) {
	a.sum, a.difference = *y, *x
	butterfly(&a.sum, &a.difference)
	mul(&a.product, x, y)
	mul(&a.product, &a.product, &twiceD)
}

// accumulate adds the point a to p, or subtracts it if the parameter negative is 1. The sign selects the operands by
// array index, because a branch on a random sign would often be mispredicted.
func (p *point) accumulate(a *addend, negative uint8) {
	var h, e element
	var fg [2]element
	factors := [2]*element{&a.sum, &a.difference}
	s := negative & 1
	butterfly(&p.y, &p.x)
	mul(&fg[1], &p.t, &a.product)
	mul(&h, &p.y, factors[s])
	mul(&e, &p.x, factors[s^1])
	add(&fg[0], &p.z, &p.z)
	butterfly(&fg[0], &fg[1])
	butterfly(&h, &e)
	p.setFromFractions(&e, &fg[s^1], &fg[s], &h)
}

// setFromFractions sets p to (e/g, h/f).
func (p *point) setFromFractions(e, f, g, h *element) {
	mul(&p.x, e, f)
	mul(&p.y, g, h)
	mul(&p.t, e, h)
	mul(&p.z, f, g)
}

// add adds q to p.
func (p *point) add(q point) {
	var e, f, g, h element
	butterfly(&p.y, &p.x)
	butterfly(&q.y, &q.x)
	mul(&f, &p.t, &q.t)
	mul(&g, &p.z, &q.z)
	mul(&h, &p.y, &q.y)
	mul(&e, &p.x, &q.x)
	mul(&f, &f, &twiceD)
	add(&g, &g, &g)
	butterfly(&h, &e)
	butterfly(&g, &f)
	p.setFromFractions(&e, &f, &g, &h)
}

// subtract subtracts q from p.
func (p *point) subtract(q point) {
	sub(&q.x, &zero, &q.x)
	sub(&q.t, &zero, &q.t)
	p.add(q)
}

// double doubles p n times.
func (p *point) double(n int) {
	var e, f, g, h element
	for ; n > 0; n-- {
		add(&e, &p.x, &p.y)
		square(&h, &p.y)
		square(&g, &p.x)
		square(&f, &p.z)
		square(&e, &e)
		butterfly(&h, &g)
		add(&f, &f, &f)
		sub(&e, &e, &h)
		sub(&f, &f, &g)
		mul(&p.y, &g, &h)
		mul(&p.x, &e, &f)
		mul(&p.z, &f, &g)
		if n == 1 { // compute t only in the last doubling, because only additions read it
			mul(&p.t, &e, &h)
		}
	}
}

// hasSmallOrder reports whether [8]p is the identity.
func hasSmallOrder(p point) bool {
	p.double(3)
	return equal(&p.x, &zero) && equal(&p.y, &p.z)
}

// toAddends converts points to addends with a single inversion.
func toAddends(dst []addend, points []point) {
	product := one
	for i := range points {
		dst[i].product = product // product of the earlier denominators
		mul(&product, &product, &points[i].z)
	}
	var inverse, x, y, scale element
	invert(&inverse, &product)
	for i := len(points) - 1; i >= 0; i-- {
		p := &points[i]
		mul(&scale, &inverse, &dst[i].product)
		mul(&inverse, &inverse, &p.z)
		mul(&x, &p.x, &scale)
		mul(&y, &p.y, &scale)
		dst[i].set(&x, &y)
	}
}
