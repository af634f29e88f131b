import { it } from '@jest/globals';
import { expectLinear } from '../../../../support/linear.js';
import { READERS, UNITS } from './long-texts.js';

it.each(UNITS)('a long run of %j takes linear time', (unit) => expectLinear(unit, READERS));
