// The imaginary app around the examples in the docstrings. It is only compiled, never run.
import type { Logger } from '@nestjs/common';
import type { RedisLockService } from 'nestjs-redis-lock';

type Prices = ReadonlyMap<string, number>;

/** What an example finds on `this`. */
export interface Providers {
  readonly locks: RedisLockService;
  readonly logger: Logger;
  readonly orders: {
    isPaid(id: number): Promise<boolean>;
    charge(id: number): Promise<void>;
    chargeUnlessPaid(id: number, fencingToken?: number): Promise<void>;
    remindUnlessPaid(id: number): Promise<void>;
    deleteAbandoned(): Promise<void>;
    exportDay(day: Date): Promise<void>;
    sendReport(tenant: string): Promise<void>;
  };
  readonly prices: {
    download(): Promise<Prices>;
    watch(signal: AbortSignal): AsyncIterable<Prices>;
    save(prices: Prices, fencingToken: number): Promise<void>;
  };
}

/** The imports that examples leave out. */
const IMPORTS = `
import { expect } from '@jest/globals';
import { ConflictException, Controller, Module, Param, ParseIntPipe, Post, UseInterceptors } from '@nestjs/common';
import { ConfigModule, ConfigService } from '@nestjs/config';
import { NestFactory } from '@nestjs/core';
import { Cron } from '@nestjs/schedule';
import { Test } from '@nestjs/testing';
import { CronJob } from 'cron';
import { lockKey } from 'nestjs-redis-lock';
import request from 'supertest';
import { OrderController } from '../examples/order.controller.js';
import { TransactionInterceptor } from '../transactions/openers.js';
import type { Providers } from './example-app.js';`;

const APP_MODULE_IMPORT = "import { AppModule } from '../examples/app.module.js';";
const IMPORT_LINE = /^import .*\n/gmu;

/** Completes the code of an example, for a file in this folder. */
export function toSourceFile(code: string): string {
  const imports = [IMPORTS, ...(code.match(IMPORT_LINE) ?? [])];
  if (!code.includes('class AppModule')) imports.push(APP_MODULE_IMPORT);

  const body = code.replaceAll(IMPORT_LINE, '');
  const isInClass = /\bthis\.|^constructor\(/mu.test(body);
  const inClass = `interface Example extends Providers {}\nclass Example {\n${body}}`;
  return [...imports, isInClass ? inClass : body].join('\n');
}
