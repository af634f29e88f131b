// Stands in for the file that `nest new` generates, so that the README's module compiles here.
import { Injectable } from '@nestjs/common';

@Injectable()
export class AppService {}
