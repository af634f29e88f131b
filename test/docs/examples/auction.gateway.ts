import { MessageBody, SubscribeMessage, WebSocketGateway } from '@nestjs/websockets';
import { WithLock } from 'nestjs-redis-lock';

export interface Bid {
  readonly auction: string;
  readonly amount: number;
}

export abstract class Auctions {
  abstract acceptIfHighest(bid: Bid): Promise<boolean>;
}

@WebSocketGateway()
export class AuctionGateway {
  constructor(private readonly auctions: Auctions) {}

  @SubscribeMessage('bid')
  @WithLock('auction:{0.auction}') // {0} is the message: one bid per auction at a time
  async bid(@MessageBody() bid: Bid): Promise<{ accepted: boolean }> {
    return { accepted: await this.auctions.acceptIfHighest(bid) };
  }
}
