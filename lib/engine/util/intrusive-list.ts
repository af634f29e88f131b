/** A member of a `Fifo`, which alone changes the links. */
export interface ListLinks<T> {
  previous: T | undefined;
  next: T | undefined;
}

/**
 * A queue whose members carry their links, so that joining and leaving at any place needs no allocation and no search.
 */
export class IntrusiveList<T extends ListLinks<T>> {
  // Only this class sets these.
  first: T | undefined;
  last: T | undefined;
  size = 0;

  /** Adds a member at the end, or behind another one; `null`: in front of all. */
  add(member: T, behind: T | null | undefined = this.last): void {
    const next = behind === null ? this.first : behind?.next;
    member.previous = behind ?? undefined;
    member.next = next;
    if (behind === undefined || behind === null) this.first = member;
    else behind.next = member;
    if (next === undefined) this.last = member;
    else next.previous = member;
    this.size += 1;
  }

  /** Removes a member, which has to be in the queue. */
  remove(member: T): void {
    const { previous, next } = member;
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.last = previous;
    else next.previous = previous;
    member.previous = member.next = undefined;
    this.size -= 1;
  }

  /** A copy that does not change with the queue. */
  toArray(): T[] {
    const members: T[] = [];
    for (let member = this.first; member !== undefined; member = member.next) members.push(member);
    return members;
  }
}
