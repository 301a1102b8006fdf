// SPDX-License-Identifier: Apache-2.0

package edverify

// encode returns the canonical encoding of p: y, and the parity of x in the top bit.
func encode(p point) [32]byte {
	var scale element
	invert(&scale, &p.z)
	mul(&p.x, &p.x, &scale)
	mul(&p.y, &p.y, &scale)
	b := toBytes(p.y)
	b[31] |= toBytes(p.x)[0] << 7
	return b
}

// decoding holds an encoded point. The function decode fills in the point's affine coordinates.
type decoding struct {
	bytes   [32]byte
	x, y    element
	onCurve bool
}

func (d *decoding) point() point {
	p := point{x: d.x, y: d.y, z: one}
	mul(&p.t, &d.x, &d.y)
	return p
}

// sqrtBatchSize is the number of square roots that are computed in lockstep. Each root is a long chain of dependent
// squarings, and the processor can execute independent chains in parallel.
const sqrtBatchSize = 4

// decode recovers x = sqrt(u/v) for each encoding, where u = y²-1 and v = dy²+1. It accepts non-canonical encodings.
func decode(all []decoding) {
	for ; len(all) > 0; all = all[min(sqrtBatchSize, len(all)):] {
		group := all[:min(sqrtBatchSize, len(all))]
		var u, v, w [sqrtBatchSize]element
		for i := range group {
			group[i].y = fromBytes(group[i].bytes)
			square(&u[i], &group[i].y)
			mul(&v[i], &u[i], &curveD)
			sub(&u[i], &u[i], &one)
			add(&v[i], &v[i], &one)
			mul(&w[i], &u[i], &v[i])
		}
		w = raiseToSqrtExponent(w, len(group))
		for i := range group {
			group[i].recoverX(&u[i], &v[i], &w[i])
		}
	}
}

// recoverX computes x = sqrt(u/v), given w = (uv)^((p-5)/8). If u/v is a square, its root is uw or uw times sqrt(-1).
func (d *decoding) recoverX(u, v, w *element) {
	var check element
	mul(&d.x, u, w)
	square(&check, &d.x)
	mul(&check, &check, v)
	if d.onCurve = equal(&check, u); !d.onCurve {
		add(&check, &check, u)
		d.onCurve = equal(&check, &zero)
		mul(&d.x, &d.x, &sqrtMinusOne)
	}
	if toBytes(d.x)[0]&1 != d.bytes[31]>>7 {
		sub(&d.x, &zero, &d.x)
	}
}

// raiseToSqrtExponent raises the first n elements to the power (p-5)/8, which in binary is 250 ones followed by 01.
func raiseToSqrtExponent(x [sqrtBatchSize]element, n int) [sqrtBatchSize]element {
	// join returns high^(2^shift) * low. In binary, this appends the exponent of low to the exponent of high.
	join := func(high [sqrtBatchSize]element, shift int, low *[sqrtBatchSize]element) [sqrtBatchSize]element {
		used := high[:n]
		for range shift {
			for i := range used {
				square(&used[i], &used[i])
			}
		}
		for i := range used {
			mul(&used[i], &used[i], &low[i])
		}
		return high
	}
	ones2 := join(x, 1, &x)
	ones5 := join(join(ones2, 2, &ones2), 1, &x)
	ones10 := join(ones5, 5, &ones5)
	ones25 := join(join(ones10, 10, &ones10), 5, &ones5)
	ones50 := join(ones25, 25, &ones25)
	ones125 := join(join(ones50, 50, &ones50), 25, &ones25)
	return join(join(ones125, 125, &ones125), 2, &x)
}
