// Stands in for the file that `nest new` generates, so that the README's module compiles here.
import { Controller } from '@nestjs/common';

@Controller()
export class AppController {}
