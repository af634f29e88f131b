import { on } from '../../harness/workers/link.mjs';
import { Caller } from '../../harness/workers/caller.mjs';
import { LEADS } from '../keys.mjs';
import { Dice } from '../../../support/random.mjs';
import { runForLead } from './candidate.mjs';
import { keepOnRequest } from './keeper.mjs';
import { makeLongWaitPlan, makePlan } from './plan.mjs';
import { planSharing } from './sharing-plan.mjs';
import { makeTicketPlan, planHandOff } from './ticket-plan.mjs';

/** Starts callers that use all options of the package at random. */
export async function begin({ locks, pulse, worker, startCaller }, settings) {
  const { callers, longWaitCallers, keyCount, longKeys, longTtl, shortTtl, handsOff, permits } = settings;
  const random = new Dice(settings.seed);
  const fork = () => new Dice(random.below(2 ** 31));
  const isSharing = permits !== undefined;
  const share = (plan) => (isSharing ? (own) => planSharing(plan(own), own, permits) : plan);

  const handOff = (plan) => (handsOff ? (own) => planHandOff(plan(own), own, isSharing) : plan);

  const startCallers = (count, plan) => {
    for (let started = 0; started < count; started += 1) {
      const own = fork();
      startCaller(() => plan(own));
    }
  };
  startCallers(callers, handOff(share((own) => makePlan(own, keyCount))));
  startCallers(
    longWaitCallers,
    share((own) => makeLongWaitPlan(own, longKeys, longTtl)),
  );

  const ofTickets = fork();
  on('ticket', (ticket) => void new Caller({ locks, pulse, worker }).once(makeTicketPlan(ofTickets, ticket)));
  for (const key of LEADS) void runForLead({ locks, key, ttl: shortTtl, random: fork(), pulse, worker });
  keepOnRequest({ locks, pulse, worker }, settings);
  return { takesTickets: handsOff };
}
