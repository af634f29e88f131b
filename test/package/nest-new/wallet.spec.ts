import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { TestBed } from '@suites/unit';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';

@Injectable()
class Ledger {
  async book(_account: number): Promise<void> {}
}

@Injectable()
class Wallet {
  constructor(private readonly ledger: Ledger) {}

  @WithLock('account:{0}')
  async pay(account: number): Promise<void> {
    await this.ledger.book(account);
  }
}

it('Suites runs a method under its lock, and mocks the other dependencies', async () => {
  const locks = await Test.createTestingModule({ imports: [RedisLockTestingModule.forRoot()] }).compile();
  const bed = await TestBed.solitary(Wallet).mock(RedisLockService).final(locks.get(RedisLockService)).compile();
  const { book } = bed.unitRef.get(Ledger);
  book.mockImplementation(async () => void locks.get(RedisLockService).assertLocked('account:7'));

  await bed.unit.pay(7);

  expect(book).toHaveBeenCalledTimes(1);
});

it('without those lines, the error names the testing module', async () => {
  const { unit } = await TestBed.solitary(Wallet).compile();

  await expect(unit.pay(7)).rejects.toThrow('RedisLockTestingModule');
});
