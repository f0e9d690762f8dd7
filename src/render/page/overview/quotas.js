// The table of the cluster's quotas.
import {h, put} from '../core/dom.js';
import {byteSize, list, number} from '../core/format.js';
import {first, head, none, table} from '../core/tables.js';

export function drawQuotas(d) {
  const quotas = list(d.quotas);
  if (!quotas.length) return none('Quotas', 'This node has no replica of the data.');
  const row = q => {
    const amount = String(q.name).endsWith('_bytes') ? byteSize : number, share = q.max ? q.used / q.max : 1;
    return h('tr', null, first(h('bdi', {title: q.name}, q.description)),
      h('td.number', {'data-unit': 'used'}, amount(q.used)), h('td.number', {'data-lead': 'of'}, amount(q.max)),
      h('td.number.main', null, h(share > 0.8 ? 'span.warn' : 'span.dim', null, `${number(Math.floor(share * 100))}%`)));
  };
  put('quotas', head('Quotas'), table('rows.fixed.quotas', ['Quota', '#Used', '#Maximum', '#Share'], quotas.map(row)));
}
