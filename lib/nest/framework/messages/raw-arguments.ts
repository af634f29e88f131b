import type { ExecutionContext } from '@nestjs/common';
import { isPiped, parametersOf, PAYLOAD } from '../reflection/nest-metadata.js';

/** The parameter type numbers that Nest's metadata uses for `@ConnectedSocket()` and `@Ctx()`. */
const SOCKET = '0';
const CONTEXT = '6';

/** For each parameter type, its index in `execution.getArgs()`. Source: Nest's RpcParamsFactory and WsParamsFactory. */
const POSITIONS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  rpc: { [PAYLOAD]: 0, [CONTEXT]: 1 },
  ws: { [SOCKET]: 0, [PAYLOAD]: 1 },
};

/**
 * Builds the arguments of a microservice or gateway handler from the raw message, before global pipes have run. An
 * argument with its own pipe or a custom decorator cannot be built yet, so reading it throws. Returns `undefined` for
 * other transports, and if the method or its class has a pipe.
 */
export function rawArgumentsOf(execution: ExecutionContext, name: string | symbol): readonly unknown[] | undefined {
  const positions = POSITIONS[execution.getType()];
  if (positions === undefined) return undefined;

  const [type, handler] = [execution.getClass(), execution.getHandler()];
  const parameters = parametersOf(type, name);
  if (isPiped({ index: 0 }, type, handler)) return undefined;
  if (parameters.length === 0) return [...execution.getArgs<unknown[]>()];

  const args: unknown[] = [];
  for (const [kind, parameter] of parameters) {
    const get = (): unknown => {
      const position = positions[kind];
      const isRaw = position !== undefined && !isPiped(parameter, type, handler);
      if (!isRaw) throw new Error('This argument does not exist yet.');

      const value = execution.getArgByIndex<Record<string, unknown> | undefined>(position);
      return typeof parameter.data === 'string' ? value?.[parameter.data] : value;
    };
    Object.defineProperty(args, parameter.index, { get, enumerable: true });
  }
  return args;
}
